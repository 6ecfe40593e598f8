package lock

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ticketing.internal/wire"
)

// newLeader returns a fixture that has just begun to lead, and a session whose owner 1 holds the key k.
func newLeader(t *testing.T, limits Limits) (*fixture, Session) {
	f := newFixture(t, limits)
	f.m.Lead(f.now)
	s := f.open("10.0.0.1:1")
	f.acquireFor(s, 1, k, 0, wire.MaxLeaseMillis)
	return f, s
}

func (f *fixture) returns(s Session, owner uint64, age time.Duration) {
	f.m.Acquire(f.now, s, &wire.Request{
		Op: wire.OpAcquire, Owner: owner, Key: []byte(k),
		Wait: wire.MaxWaitMillis, Lease: testLease, Age: uint32(age.Milliseconds()),
	})
}

// serveAll releases k until nobody waits, and returns the owners in the order of their grants.
func (f *fixture) serveAll(s Session) (owners []uint64) {
	f.check()
	for holder := uint64(1); f.m.Queued() > 0; {
		f.m.Release(f.now, s, &wire.Request{Op: wire.OpRelease, Owner: holder, Token: f.m.LastToken(), Key: []byte(k)})
		holder = f.sink.replies[len(f.sink.replies)-1].Owner
		owners = append(owners, holder)
	}
	f.check()
	return owners
}

func TestReturnedWaitersStandFirst(t *testing.T) {
	f, s := newLeader(t, roomy)
	f.pass(time.Second)
	f.returns(s, 7, 0)
	f.returns(s, 8, time.Second) // This wait began when this node did.
	f.returns(s, 5, 3*time.Second)
	f.returns(s, 2, time.Hour)
	f.returns(s, 3, 2*time.Hour) // This age counts as one hour.
	f.pass(28 * time.Second)
	f.returns(s, 6, 30*time.Second)
	f.returns(s, 4, 32*time.Second)
	f.pass(time.Second)
	f.returns(s, 9, time.Hour) // This comes 30 s after this node began.
	if got, want := f.serveAll(s), []uint64{2, 3, 4, 5, 6, 7, 8, 9}; !slices.Equal(got, want) {
		t.Errorf("granted to %v; want %v", got, want)
	}
}

// A client counts its lease from the ms of A. They must not include the age.
func TestAgeIsNotPartOfTheTimeWaited(t *testing.T) {
	f, s := newLeader(t, roomy)
	f.returns(s, 2, time.Minute)
	f.pass(time.Second)
	f.release(s, 1, 101, k)
	f.want("1 A owner=1 token=101", "1 R owner=1 token=101", "1 A owner=2 token=102 after=1000")
}

func TestManyWaitersReturnInRandomOrder(t *testing.T) {
	const n = 20_000
	f, s := newLeader(t, Limits{Keys: 1, Waiters: n, WaitersPerKey: n, InFlight: n})
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
		f.returns(s, uint64(2+i), time.Duration(n-i)*time.Millisecond)
	}
	keys, _ := f.m.Keys(f.now, nil, &KeysQuery{Key: k, Waiters: 100})
	for i, w := range keys[0].Waiting {
		if want := f.now.Mono - int64(n-i)*nanosPerMilli; w.Since != want {
			t.Fatalf("waiter %d is listed as waiting since %d; want %d", i, w.Since, want)
		}
	}
	if got := f.serveAll(s); len(got) != n || !slices.IsSorted(got) {
		t.Errorf("%d grants, beginning with %v; want %d in order", len(got), got[:10], n)
	}
}
