package raft

import (
	"bytes"
	"testing"
)

func rosterEntry() *Control {
	c := &Control{
		Kind: ControlRoster, WallMillis: testWall, Voters: testInitial(3).configuration().Voters, Refounded: true,
		Roster: Roster{Generation: 7}, Leases: Leases{MaxMillis: 30_000, PriorMillis: 250_000, PauseMillis: 9},
	}
	for i, m := range testInitial(3).Members {
		c.Roster.Seats = append(c.Roster.Seats, RosterSeat{Home: Home{0xa0, byte(i)}, PeerAddr: m.PeerAddr})
	}
	return c
}

// withRoster is an open registry of three that has a roster, after some more entries.
func withRoster(entries ...*Control) *Registry {
	r := openRegistry()
	for i, c := range append([]*Control{rosterEntry()}, entries...) {
		r.apply(uint64(8+i), c)
	}
	return r
}

func sampleStateWithRoster() *SnapshotState {
	registry := withRoster(prepareSeat2(), admit4())
	return &SnapshotState{Index: 40, Term: 6, Configuration: testInitial(3).configuration(), Registry: *registry}
}

func TestRosterEntryIsVoid(t *testing.T) {
	for name, test := range map[string]struct {
		registry *Registry
		change   func(*Control)
		want     Reason
	}{
		"during a replacement": {prepared(), func(*Control) {}, ReasonUnderWay},
		"with other members":   {finished(), func(*Control) {}, ReasonConfiguration},
		"a second time":        {withRoster(), func(*Control) {}, ReasonConfiguration},
		"without a roster":     {openRegistry(), func(c *Control) { c.Roster = Roster{} }, ReasonMalformed},
		"without seats":        {openRegistry(), func(c *Control) { c.Roster.Seats = nil }, ReasonMalformed},
	} {
		entry, before := rosterEntry(), test.registry.Roster
		test.change(entry)
		if got := test.registry.apply(20, entry).Reason; got != test.want || !test.registry.Roster.Equal(before) {
			t.Errorf("%s: %v, want %v; the roster is %+v", name, got, test.want, test.registry.Roster)
		}
	}
}

func TestRosterChangesWithTheFinalEntryOfAReplacement(t *testing.T) {
	before, home := rosterEntry().Roster, Home(testMember(4).Incarnation)
	r := withRoster(prepareSeat2(), admit4(), jointEntry())
	if !r.Roster.Equal(before) || r.HomeOf(testMember(4)) != home || r.HomeOf(testMember(2)) != before.Seats[1].Home {
		t.Errorf("before the final entry the roster is %+v", r.Roster)
	}
	outcome := r.apply(20, finalEntry())
	if r.Roster.Generation != 8 || r.Roster.Seats[1] != (RosterSeat{home, "n4:5325"}) || outcome.Restarted {
		t.Errorf("after it the roster is %+v, and the outcome %+v", r.Roster, outcome)
	}
}

func TestRosterStaysAtARestart(t *testing.T) {
	rejoin := &Control{
		Kind: ControlRejoin, WallMillis: testWall, Seat: 2, Replaces: testMember(2),
		Newcomer: Member{Incarnation: testMember(4).Incarnation}, PeerAddr: testInitial(3).Members[1].PeerAddr,
	}
	r := withRoster(rejoin, jointEntry())
	if outcome := r.apply(20, finalEntry()); !outcome.Restarted || !r.Roster.Equal(rosterEntry().Roster) {
		t.Errorf("the roster is %+v, and the outcome %+v", r.Roster, outcome)
	}
}

func TestSnapshotKeepsTheRoster(t *testing.T) {
	want := sampleStateWithRoster()
	got, err := DecodeSnapshotState(AppendSnapshotState(nil, want))
	if err != nil {
		t.Fatal(err)
	}
	r := &got.Registry
	if !r.Roster.Equal(want.Registry.Roster) || r.Leases != rosterEntry().Leases || r.RefoundedMillis != testWall ||
		*r.Replacement != *want.Registry.Replacement {
		t.Errorf("the registry is %+v", r)
	}
}

// A node of peer protocol 2 must be able to read each snapshot until the roster is recorded.
func TestSnapshotWithoutARosterHasNoTraceOfOne(t *testing.T) {
	with, without := sampleStateWithRoster(), sampleStateWithRoster()
	without.Registry = *admitted()
	a, b := AppendSnapshotState(nil, with), AppendSnapshotState(nil, without)
	// The flags follow three numbers, the configuration, the domain and a NodeID.
	const flagsAt = 3*8 + 1 + 3*20 + 1 + 16 + 4
	a[flagsAt] &^= 1 << 5
	if !bytes.HasPrefix(a, b) || len(a) == len(b) {
		t.Errorf("with a roster:\n%x\nwithout:\n%x", a, b)
	}
}
