package raft

import (
	"math"
	"slices"
	"testing"
)

func TestFoundersOpenWithoutAVacantSeat(t *testing.T) {
	all := newBootstraps(t, func(_ int, cfg *BootstrapConfig) { cfg.Vacant = []Seat{1} })[1:]
	proposed := all[0].Propose()
	if proposed == nil || all[1].Propose() != nil {
		t.Fatal("the founder in the lowest seat is not the only one that proposes")
	}
	if all[1].Check(testInitial(3)) {
		t.Error("a proposal with a process in the vacant seat is accepted")
	}
	accept(t, all[0], proposed)
	if _, ok := all[0].Start(); ok {
		t.Error("it starts before the other founder has accepted")
	}
	accept(t, all[1], proposed)
	all[0].Record(all[1].Known()[0])
	if _, ok := all[0].Start(); !ok {
		t.Fatalf("it waits for the seats %v", all[0].Missing())
	}

	c := &testCluster{t: t, wall: testWall, cfg: func(*Config) {}}
	c.start(testMember(2), proposed)
	c.start(testMember(3), proposed)
	c.until(500, "the domain opens", func() bool { return c.leader() != nil && c.leader().serving() })
	if l := c.leader(); len(l.Status().Configuration.Voters) != 3 || l.FailuresTolerated() != 0 {
		t.Errorf("the vacant seat does not count as a voter that is down: %+v", l.Status())
	}
}

func TestRosterIsMarkedOnce(t *testing.T) {
	mark := func(r *Registry) *Control {
		return &Control{Kind: ControlRoster, Voters: r.voters(), Roster: r.Roster.marked(), Leases: r.Leases}
	}
	r := withRoster()
	other := mark(r)
	other.Roster.Seats = slices.Clone(other.Roster.Seats)
	other.Roster.Seats[0].Home[0]++
	if r.apply(20, other).Reason == 0 {
		t.Error("the mark brings in another home")
	}
	entry, err := DecodeControl(AppendControl(nil, mark(r)))
	if err != nil || r.apply(21, entry).Reason != 0 || !r.Roster.Marked || r.Roster.Generation != 8 {
		t.Fatalf("the roster is %+v, %v", r.Roster, err)
	}
	if r.apply(22, mark(r)).Reason == 0 {
		t.Error("it is marked a second time")
	}
	for i, c := range []*Control{prepareSeat2(), admit4(), jointEntry(), finalEntry()} {
		r.apply(uint64(23+i), c)
	}
	if !r.Roster.Marked || r.Roster.Generation != 9 {
		t.Errorf("after a replacement the roster is %+v", r.Roster)
	}
}

func TestOnlyNodesWithHeadroomCountTowardsACommit(t *testing.T) {
	headroom := map[NodeID]uint64{1: math.MaxUint64, 2: math.MaxUint64, 3: math.MaxUint64}
	c := newTestCluster(t, 3, func(cfg *Config) { cfg.Headroom = func() uint64 { return headroom[cfg.Self.NodeID] } })
	leader := c.procs[0]
	c.elect(leader)
	for i, test := range []struct {
		headroom  map[NodeID]uint64
		committed bool
	}{
		{map[NodeID]uint64{1: 1}, false},
		{map[NodeID]uint64{2: 1}, false},
		{map[NodeID]uint64{2: 1, 3: 1}, true},
		{map[NodeID]uint64{1: 1, 3: 1}, true},
	} {
		headroom = test.headroom
		c.propose(leader, "grant")
		c.tick(30)
		if got := len(leader.app.commands) > i; got != test.committed {
			t.Errorf("with the headroom %v, committed is %v", test.headroom, got)
		}
		headroom = map[NodeID]uint64{1: 1, 2: 1}
		c.until(100, "all apply it, also the node without headroom", func() bool {
			return len(c.procs[2].app.commands) == i+1 && c.converged()
		})
	}
}

// The driver's state jumps with the Bootstrap entry, so its headroom says nothing about what follows that entry.
func TestOnlyNoopsCountBehindAnUnappliedBootstrap(t *testing.T) {
	c := newTestCluster(t, 3, func(cfg *Config) { cfg.Headroom = func() uint64 { return 100 } })
	follower := c.procs[1]
	bootstrap := AppendControl(nil, &Control{Kind: ControlBootstrap, Initial: testInitial(3)})
	follower.Step(&Message{
		Kind: MsgAppendEntries, From: testMember(1), To: testMember(2), Term: 3, Entries: []Entry{
			{Index: 1, Term: 1, Kind: EntryControl, Data: bootstrap},
			{Index: 2, Term: 2, Kind: EntryNoop},
			{Index: 3, Term: 2, Kind: EntryCommand, Data: []byte("grant")},
			{Index: 4, Term: 3, Kind: EntryNoop},
		},
	})
	if reply := follower.Ready().Messages[0]; reply.Reject || reply.Index != 2 {
		t.Errorf("it answers %+v", reply)
	}
}

func TestLaterLeaderCommitsTheBootstrapEntry(t *testing.T) {
	c := newTestCluster(t, 3, func(cfg *Config) { cfg.Headroom = func() uint64 { return 100 } })
	c.drop = func(m *Message) bool { return m.Kind == MsgAppendEntriesReply && c.proc(m.From).bootstrapHeld() }
	c.until(2000, "the no-ops of two more leaders behind the Bootstrap entry", func() bool {
		leader := c.leader()
		return leader != nil && leader.unappliedBootstrap() != 0 && leader.log.last >= leader.unappliedBootstrap()+2
	})
	c.drop = nil
	c.until(500, "service", func() bool { return c.leader() != nil && c.leader().serving() })
}

func TestLongestLeaseOnlyRises(t *testing.T) {
	r := withRoster()
	raise := func(millis uint32) Reason {
		c := &Control{Kind: ControlMaxLease, WallMillis: testWall, Leases: Leases{MaxMillis: millis}}
		entry, err := DecodeControl(AppendControl(nil, c))
		if err != nil {
			t.Fatal(err)
		}
		return r.apply(20, entry).Reason
	}
	if raise(40_000) == 0 {
		t.Error("the limit of a roster without the mark is raised")
	}
	r.Roster = r.Roster.marked()
	want, roster := r.Leases, r.Roster
	want.MaxMillis = 40_000
	if raise(40_000) != 0 || raise(39_999) == 0 || raise(0) == 0 || r.Leases != want || !r.Roster.Equal(roster) {
		t.Errorf("the registry has %+v and %+v", r.Leases, r.Roster)
	}
	r.apply(21, prepareSeat2())
	if reason := raise(50_000); reason != ReasonUnderWay {
		t.Errorf("during a replacement, a raise gets %v", reason)
	}
}
