package lock

import (
	"testing"
	"time"

	"ticketing.internal/wire"
)

// A recall is answered with the token that it named, wire.RecallToken.
const recallToken = "18446744073709551615"

func (f *fixture) recall(s Session, owner uint64, key string) {
	f.t.Helper()
	f.release(s, owner, wire.RecallToken, key)
}

func TestRecallStandalone(t *testing.T) {
	f := newFixture(t, roomy)
	a, b := f.open("10.0.0.1:1"), f.open("10.0.0.2:2")
	f.recall(b, 9, k)
	f.want("2 N owner=9 token=" + recallToken)
	f.acquire(a, 1, k)
	f.acquire(a, 2, k)
	f.want("1 A owner=1 token=101")
	f.recall(b, 7, k)
	f.recall(b, 1, "order-2")
	f.want("2 N owner=7 token="+recallToken, "2 N owner=1 token="+recallToken)
	f.recall(b, 1, k)
	f.want("2 R owner=1 token="+recallToken, "1 A owner=2 token=102")
	f.recall(b, 1, k)
	f.want("2 N owner=1 token=" + recallToken)
}

func TestRecallReleasesTheExactToken(t *testing.T) {
	f, _, b := heldPending(t)
	f.recall(b, 1, k)
	f.want()
	f.wantProposed("Release order-1 owner=1 token=101")
	f.apply(1)
	f.want("2 R owner=1 token=" + recallToken)
}

func TestRecallWaitsForTheUndecided(t *testing.T) {
	t.Run("a Grant to that owner, for a client that has gone", func(t *testing.T) {
		f := newPending(t)
		a, b := f.open("10.0.0.1:1"), f.open("10.0.0.2:2")
		f.acquire(a, 1, k)
		f.recall(b, 1, k)
		f.wantProposed("Grant order-1 owner=1", "Release order-1 owner=1 token="+recallToken)
		f.apply(1)
		f.want("1 A owner=1 token=101")
		f.apply(1)
		f.want()
		f.wantProposed("Release order-1 owner=1 token=101")
		f.apply(1)
		f.want("2 R owner=1 token=" + recallToken)
	})
	t.Run("a Grant to that owner, lost", func(t *testing.T) {
		f := newPending(t)
		a, b := f.open("10.0.0.1:1"), f.open("10.0.0.2:2")
		f.acquire(a, 1, k)
		f.recall(b, 1, k)
		f.lose(wire.BusyNotLeader)
		f.apply(1)
		f.want("1 B owner=1 not_leader", "2 N owner=1 token="+recallToken)
	})
	t.Run("a release of the same grant", func(t *testing.T) {
		f, a, b := heldPending(t)
		f.release(a, 1, 101, k)
		f.recall(b, 1, k)
		f.wantProposed("Release order-1 owner=1 token=101")
		f.apply(1)
		f.want("1 R owner=1 token=101", "2 N owner=1 token="+recallToken)
	})
	t.Run("the Expire of the same grant, lost", func(t *testing.T) {
		f, _, b := heldPending(t)
		f.pass((testLease + 5) * time.Millisecond)
		f.recall(b, 1, k)
		f.lose(wire.BusyNoLeader)
		f.want("2 B owner=1 no_leader")
	})
}

// A leader that was deposed and does not know it has not seen what its successor granted.
func TestRecallIsNotDeniedByADeposedLeader(t *testing.T) {
	grant := &Command{Kind: KindGrant, Key: []byte(k), Owner: 1, LeaseMillis: 60_000}
	t.Run("its proposal is lost: B", func(t *testing.T) {
		f := newPending(t)
		b := f.open("10.0.0.2:2")
		f.recall(b, 1, k)
		f.want()
		f.stepDown()
		f.m.Apply(f.now, grant)
		f.lose(wire.BusyNotLeader)
		f.want("1 B owner=1 not_leader")
	})
	t.Run("its proposal is committed behind the grant: B", func(t *testing.T) {
		f := newPending(t)
		b := f.open("10.0.0.2:2")
		f.recall(b, 1, k)
		f.stepDown()
		f.m.Apply(f.now, grant)
		f.apply(1)
		f.want("1 B owner=1 not_leader")
		f.m.Lead(f.now)
		f.recall(b, 1, k)
		f.apply(1)
		f.want("1 R owner=1 token=" + recallToken)
	})
	t.Run("it followed, and leads: R", func(t *testing.T) {
		f := newPending(t)
		f.stepDown()
		f.m.Apply(f.now, grant)
		f.m.Lead(f.now)
		f.recall(f.open("10.0.0.2:2"), 1, k)
		f.wantProposed("Release order-1 owner=1 token=101")
		f.apply(1)
		f.want("1 R owner=1 token=" + recallToken)
	})
}

// A client whose connection has died, unnoticed by the server, recalls its acquire over another one. Nothing may be granted to it later.
func TestRecallEndsAWaiter(t *testing.T) {
	t.Run("in the queue", func(t *testing.T) {
		f := newFixture(t, roomy)
		a, b, c := f.open("10.0.0.1:1"), f.open("10.0.0.2:2"), f.open("10.0.0.3:3")
		f.acquire(a, 1, k)
		f.acquire(b, 2, k)
		f.acquire(b, 3, k)
		f.acquire(b, 4, "order-2")
		f.acquire(c, 5, "order-2")
		f.want("1 A owner=1 token=101", "2 A owner=4 token=102")
		f.recall(c, 2, "order-2") // another key
		f.want("3 N owner=2 token=" + recallToken)
		f.recall(c, 2, k)
		f.want("2 T owner=2", "3 N owner=2 token="+recallToken)
		f.release(a, 1, 101, k)
		f.want("1 R owner=1 token=101", "2 A owner=3 token=103")
	})
	t.Run("the last in the queue, on several connections", func(t *testing.T) {
		f := newFixture(t, roomy)
		a, b, c, d := f.open("10.0.0.1:1"), f.open("10.0.0.2:2"), f.open("10.0.0.3:3"), f.open("10.0.0.4:4")
		f.acquire(a, 1, k)
		f.acquire(b, 2, k)
		f.acquire(c, 2, k)
		f.recall(d, 2, k)
		f.want("1 A owner=1 token=101", "2 T owner=2", "3 T owner=2", "4 N owner=2 token="+recallToken)
	})
	t.Run("whose Grant is undecided, and then applied", func(t *testing.T) {
		f, a, b := heldPending(t)
		f.acquire(b, 2, k)
		f.release(a, 1, 101, k)
		f.recall(a, 2, k)
		f.wantProposed("Release order-1 owner=1 token=101", "Grant order-1 owner=2", "Release order-1 owner=2 token="+recallToken)
		f.apply(3)
		f.want("1 R owner=1 token=101", "2 A owner=2 token=102")
		f.apply(1)
		f.want("1 R owner=2 token=" + recallToken)
	})
	t.Run("whose Grant is undecided, and then rejected", func(t *testing.T) {
		f, a, b := heldPending(t)
		f.acquire(b, 2, k)
		f.release(a, 1, 101, k)
		f.recall(a, 2, k)
		f.lose(wire.BusyNoLeader)
		f.want("1 B owner=1 no_leader")
		f.apply(1)
		f.want("2 T owner=2")
		f.apply(1)
		f.want("1 N owner=2 token=" + recallToken)
	})
	t.Run("also one that came after the recall", func(t *testing.T) {
		f, _, b := heldPending(t)
		f.recall(b, 2, k)
		f.acquire(b, 2, k)
		f.apply(1)
		f.want("2 T owner=2", "2 N owner=2 token="+recallToken)
	})
}

// What a recall costs must not depend on how many wait for the key, or a flood of them would keep everybody waiting.
func BenchmarkRecallWithALongQueue(b *testing.B) {
	q := newQuick(applyNow{}, 1)
	const waiters = 100_000
	for owner := range waiters {
		q.acquire(owner+1, q.keys[0], 1000, 1000)
	}
	q.r = wire.Request{Op: wire.OpRelease, Token: wire.RecallToken, Key: q.keys[0]}
	for b.Loop() {
		q.r.Owner = max(q.r.Owner, waiters) + 1
		q.m.Release(q.now, q.s, &q.r)
	}
}
