package lock

import (
	"slices"
	"testing"
	"time"

	"ticketing.internal/wire"
)

// waitsFor sends an acquire with the longest wait. The lease is in ms.
func (f *fixture) waitsFor(s Session, owner uint64, key string, lease uint32, age time.Duration) {
	f.m.Acquire(f.now, s, &wire.Request{
		Op: wire.OpAcquire, Owner: owner, Key: []byte(key),
		Wait: wire.MaxWaitMillis, Lease: lease, Age: uint32(age.Milliseconds()),
	})
}

// grantedOwners lets all leases run out until nobody waits, and returns the owners in the order of their grants.
func (f *fixture) grantedOwners() (owners []uint64) {
	f.check()
	for f.m.Queued() > 0 {
		f.pass(time.Minute)
	}
	for _, r := range f.sink.replies {
		if r.Op == wire.OpGranted {
			owners = append(owners, r.Owner)
		}
	}
	return owners
}

// A cluster holds acquires back in this way while a snapshot catches up.
func TestOverloadRefusesNoLeaderItsNextKey(t *testing.T) {
	f := crowded(t, 0)
	s := f.m.OpenSession(Client{})
	f.m.Refuse(wire.BusyOverloaded)
	f.waitsFor(s, 1, "plain", wire.MinLeadLeaseMillis, 0)
	f.waitsFor(s, 2, "n#lead.0", olderStandbyLease, 0)
	f.waitsFor(s, 3, "n#lead.1", wire.MinLeadLeaseMillis, 0)
	f.m.Refuse(wire.BusyRecovering)
	f.waitsFor(s, 4, "m#lead.1", wire.MinLeadLeaseMillis, 0)
	f.m.EndBatch(f.now)
	if got := f.grantedOwners(); !slices.Equal(got, []uint64{3}) {
		t.Errorf("the owners %v are granted, want only the leader, 3", got)
	}
}

func TestOlderLeadersStandBeforeTheirStandbys(t *testing.T) {
	leadersFirst, byAge := []uint64{1, 7, 5, 4, 6, 3, 2, 8}, []uint64{1, 3, 7, 5, 2, 4, 6, 8}
	for _, test := range []struct {
		key        string
		keepsOrder bool
		want       []uint64
	}{
		{"n#lead.0", false, leadersFirst},
		{"a-name-that-is-too-long-for-a-record#lead.1", false, leadersFirst},
		{"n#lead.0", true, byAge},
		{"n#lead.2", false, byAge},
		{"n#lead.00", false, byAge},
	} {
		f, s := newLeader(t, roomy)
		if test.keepsOrder {
			f.m.KeepOrder(s)
		}
		f.sink.replies = nil
		f.waitsFor(s, 1, test.key, 1000, 0)
		f.waitsFor(s, 2, test.key, 1000, 0)
		f.waitsFor(s, 3, test.key, 1000, time.Hour)
		f.waitsFor(s, 4, test.key, 3000, 0)
		f.waitsFor(s, 5, test.key, 15_000, time.Second)
		f.waitsFor(s, 6, test.key, 15_000, 0)
		f.waitsFor(s, 7, test.key, 3000, time.Minute)
		f.waitsFor(s, 8, test.key, 2999, 0)
		if got := f.grantedOwners(); !slices.Equal(got, test.want) {
			t.Errorf("%+v: granted to %v", test, got)
		}
	}
}

func TestOlderStandbysCannotFillTheQueueForTheirLeader(t *testing.T) {
	const key = "n#lead.0"
	f := newFixture(t, Limits{Keys: 10, Waiters: 10, WaitersPerKey: 2, InFlight: 10})
	s := f.open("10.0.0.1:1")
	for owner := range uint64(4) {
		f.waitsFor(s, 1+owner, key, 1000, 0)
	}
	f.waitsFor(s, 5, key, 15_000, 0)
	f.waitsFor(s, 6, key, 15_000, 0)
	f.want("1 A owner=1 token=101", "1 B owner=4 too_many_waiters", "1 B owner=6 too_many_waiters")
	if got := f.grantedOwners(); !slices.Equal(got, []uint64{1, 5, 2, 3}) {
		t.Errorf("granted to %v", got)
	}
}

func TestALeaderWaitsWithoutAllocating(t *testing.T) {
	q, key := newQuick(applyNow{}, 0), []byte("n#lead.0")
	allocations := testing.AllocsPerRun(100, func() {
		q.acquire(1, key, 1000, 1000)
		q.acquire(2, key, 1000, 1000)
		q.acquire(3, key, 1000, 15_000)
		q.endBatch()
		for _, owner := range []int{1, 3, 2} {
			q.release(owner, key)
		}
	})
	if allocations != 0 || q.m.Queued() != 0 {
		t.Errorf("%v allocations, and %d waiters are left", allocations, q.m.Queued())
	}
}
