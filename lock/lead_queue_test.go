package lock

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/wire"
)

const key0, key1 = "n#lead.0", "n#lead.1"

// campaigns sends the first acquire of a candidate.
func (f *fixture) campaigns(s Session, owner uint64, wait time.Duration) {
	f.t.Helper()
	f.acquireFor(s, owner, key0, uint32(wait.Milliseconds()), wire.CandidateLeaseMillis)
}

// newParked returns a fixture in which owner 1 leads with key 1 and token 101, and owners 2 and 3 are parked.
func newParked(t *testing.T) (*fixture, Session) {
	f := newFixture(t, roomy)
	s := f.open("10.0.0.1:1")
	f.try(s, 1, key1)
	f.campaigns(s, 2, 2*time.Minute)
	f.campaigns(s, 3, 2*time.Minute)
	f.want("1 A owner=1 token=101")
	f.wantProposed("Grant n#lead.1 owner=1")
	return f, s
}

func TestCandidatesStayParkedWhileTheLeaderChangesKeys(t *testing.T) {
	f, s := newParked(t)
	f.acquire(s, 4, key0)
	f.release(s, 1, 101, key1)
	f.acquire(s, 5, key1)
	f.release(s, 4, 102, key0)
	f.want("1 A owner=4 token=102", "1 R owner=1 token=101", "1 A owner=5 token=103", "1 R owner=4 token=102")
}

// The hand-off takes one round trip between the nodes, like that of a lock.
func TestAParkedQueueMovesWhenTheReleaseIsProposed(t *testing.T) {
	f, s := newParked(t)
	f.log.verdict = Pending
	f.release(s, 1, 101, key1)
	f.wantProposed("Release n#lead.1 owner=1 token=101", "Grant n#lead.0 owner=2")
}

func TestAParkedQueueMovesWhenTheLeaderDies(t *testing.T) {
	f, _ := newParked(t)
	f.pass(31 * time.Second)
	f.want("1 A owner=2 token=102 after=31000")
}

func TestOnlyALeaderPassesAParkedQueue(t *testing.T) {
	f, s := newParked(t)
	f.sink.exact = true
	v0 := f.open("10.0.0.2:1")
	f.m.KeepOrder(v0)
	f.acquireFor(s, 4, key0, 0, 2999)
	f.acquireFor(v0, 5, key0, 0, 3000)
	f.acquireFor(s, 6, key0, 0, 3000)
	f.want("1 T owner=4 left=30000", "2 T owner=5 left=30000", "1 A owner=6 token=102")
}

func TestACandidateThatALimitRefusesLeavesNoRecord(t *testing.T) {
	f := newLongLead(t, Limits{Keys: 10, Waiters: 1, WaitersPerKey: 10, InFlight: 10})
	s := f.open("10.0.0.1:1")
	f.acquire(s, 2, key1)
	f.campaigns(s, 3, time.Minute)
	if refused := f.m.Stats().Replies.Busy[wire.BusyTooManyWaiters]; refused != 1 {
		t.Fatalf("%d acquires are refused, want that of the candidate", refused)
	}
	if f.m.otherKey([]byte(key1)) != 0 {
		t.Error("key 0 has a record, although nobody holds it or waits for it")
	}
}

// A release of v0 waits for an unhindered acquire, so it would wait for as long as the lead lasts.
func TestAParkedWaiterIsHindered(t *testing.T) {
	if f, s := newParked(t); f.m.Unhindered(s, 2) {
		t.Error("the first parked waiter counts as unhindered")
	}
}

func TestAParkedQueueIsListedWithItsLeader(t *testing.T) {
	f, _ := newParked(t)
	f.campaigns(f.open("10.0.0.2:1"), 4, time.Minute)
	keys, _ := f.m.Keys(f.now, nil, &KeysQuery{Waiters: 5})
	if len(keys) != 1 || keys[0].Key != key1 || keys[0].Waiters != 3 {
		t.Fatalf("the keys are %+v", keys)
	}
	if got, want := f.standbys(), []string{"10.0.0.1:1", "10.0.0.1:1", "10.0.0.2:1"}; !slices.Equal(got, want) {
		t.Errorf("the standbys are %q, want %q", got, want)
	}
	var top Top
	f.m.Rank(f.now, &top)
	if len(top.Queues) != 1 || top.Queues[0].Key != key1 || top.Queues[0].Waiters != 3 {
		t.Errorf("the longest queues are %+v", top.Queues)
	}
}

// standbys returns the addresses of those who wait for the lead, in order.
func (f *fixture) standbys() (addrs []string) {
	keys, _ := f.m.Keys(f.now, nil, &KeysQuery{Waiters: 100})
	for _, k := range keys {
		for _, w := range k.Waiting {
			addrs = append(addrs, w.Addr)
		}
	}
	return addrs
}

// endingSink keeps the number of waiters of the last grant that has ended.
type endingSink struct {
	recorder
	waiters int
}

func (s *endingSink) Ended(e *Ending) { s.waiters = e.Waiters }

func TestTheExpiryOfALeadCountsItsParkedCandidates(t *testing.T) {
	for _, verdict := range []Verdict{ApplyNow, Pending} {
		f, _ := newParked(t)
		sink := &endingSink{}
		f.m.sink, f.log.verdict = sink, verdict
		f.pass(31 * time.Second)
		f.apply(f.m.proposals.length)
		if sink.waiters != 2 {
			t.Errorf("with the verdict %v, %d waiters are told, want 2", verdict, sink.waiters)
		}
	}
}

func TestCandidatesParkAndAskAgainWithoutAllocating(t *testing.T) {
	name := strings.Repeat("n", 121)
	q, first, second := newQuick(applyNow{}, 0), []byte(wire.LeadKey(name, 0)), []byte(wire.LeadKey(name, 1))
	candidates := []int{2, 3, 4}
	campaign := func() {
		for _, owner := range candidates {
			q.acquire(owner, first, 1000, wire.CandidateLeaseMillis)
		}
		q.endBatch()
	}
	allocations := testing.AllocsPerRun(100, func() {
		q.acquire(1, second, 0, 15_000)
		campaign()
		q.now.Mono += int64(1100 * time.Millisecond)
		q.m.Tick(q.now, 100)
		campaign()
		q.release(1, second)
		for _, owner := range candidates {
			q.release(owner, first)
		}
	})
	if stats := q.m.Stats(); allocations != 0 || stats.Waiters+stats.Held != 0 || stats.Replies.TimedOut == 0 {
		t.Errorf("%v allocations, with %+v", allocations, stats)
	}
}
