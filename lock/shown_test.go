package lock

import (
	"testing"
	"time"
)

// endings keeps for how long the keys that have ended were held, in ms.
type endings struct {
	*recorder
	heldMillis []int64
}

func (e *endings) Ended(ending *Ending) { e.heldMillis = append(e.heldMillis, ending.HeldMillis) }

// applyGrant applies another node's grant of the key "k". Both arguments are in ms.
func (f *fixture) applyGrant(lease uint32, grantedAt int64) {
	f.m.Apply(f.now, &Command{Kind: KindGrant, Key: []byte("k"), Owner: 1, LeaseMillis: lease, GrantedAt: grantedAt})
	f.check()
}

// Timers round the end of a lease up to their tick, and a snapshot rounds it up once more. None of that shows.
func TestNothingShowsMoreThanTheLease(t *testing.T) {
	const lease = 1000 // The lease is in ms.
	applied := func(f *fixture) {
		f.stepDown()
		f.applyGrant(lease, f.now.Wall)
	}
	for name, grant := range map[string]func(*fixture){
		"granted here": func(f *fixture) { f.acquireFor(f.open("10.0.0.1:1"), 1, "k", 0, lease) },
		"granted by the leader before": func(f *fixture) {
			applied(f)
			f.m.Lead(f.now)
		},
		"from a snapshot": func(f *fixture) {
			applied(f)
			f.m.BeginSnapshot(f.now)
			snapshot, _ := f.m.AppendSnapshot(nil, 100)
			restored := f.m.BeginRestore(f.now)
			if err := restored.Add(snapshot); err != nil {
				f.t.Fatal(err)
			}
			f.m.Adopt(restored)
			f.m.Lead(f.now)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for offset := range 5 { // The offsets are the milliseconds within a tick.
				f := newFixture(t, roomy)
				ended := &endings{recorder: f.sink}
				f.m.sink = ended
				f.pass(time.Duration(offset) * time.Millisecond)
				grant(f)

				f.try(f.open("10.0.0.2:2"), 2, "k")
				if left := f.sink.replies[len(f.sink.replies)-1].Millis; left != lease {
					t.Errorf("a refusal shows %d ms", left)
				}
				var top Top
				f.m.Rank(f.now, &top)
				keys, _ := f.m.Keys(f.now, nil, new(KeysQuery))
				for _, k := range []KeyInfo{keys[0], top.Held[0]} {
					if left := time.Duration(k.LeaseEnd - f.now.Mono); left != lease*time.Millisecond {
						t.Errorf("a list shows %v", left)
					}
				}
				f.pass(1020 * time.Millisecond)
				if len(ended.heldMillis) != 1 || ended.heldMillis[0] != lease {
					t.Errorf("at its expiry it was held for %d ms", ended.heldMillis)
				}
			}
		})
	}
}

func TestKeysShowTheEndOfALeaseThatWasLearnedLate(t *testing.T) {
	for lag, left := range map[time.Duration]time.Duration{
		40 * time.Millisecond: 30*time.Second - 40*time.Millisecond, // The holder counts it like this.
		20 * time.Second:      30 * time.Second,                     // This node would count it like this, if it led.
		-20 * time.Second:     30 * time.Second,                     // The leader's clock is ahead.
	} {
		f := newFixture(t, roomy)
		f.stepDown()
		f.applyGrant(30_000, f.now.Wall-lag.Milliseconds())
		keys, _ := f.m.Keys(f.now, nil, new(KeysQuery))
		if got := time.Duration(keys[0].LeaseEnd - f.now.Mono); got != left {
			t.Errorf("after a lag of %v, %v are left, want %v", lag, got, left)
		}
	}
}
