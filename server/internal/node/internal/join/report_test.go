package join

import (
	"testing"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/restart"
)

func TestWhichStateCountsAsUnopened(t *testing.T) {
	for name, test := range map[string]struct {
		change   func(*restart.Marker)
		unopened bool
	}{
		"of a first node":           {func(*restart.Marker) {}, true},
		"that has seen the opening": {func(k *restart.Marker) { k.Opened = true }, false},
		"with a roster":             {func(k *restart.Marker) { k.Roster = memberMarker(ownDomain).Roster }, false},
		"killed while it joined":    {func(k *restart.Marker) { k.Incarnations[0].NodeID = 0 }, false},
	} {
		k := firstMarker(ownDomain)
		test.change(k)
		if s := rejoining(t, withMarker(k)).report().Standing; !s.HasState || s.Unopened != test.unopened {
			t.Errorf("the state %s: %+v", name, s)
		}
	}
}

func TestWhoReportsThatADomainMayStillOpen(t *testing.T) {
	open := func(p *process) *process { p.view.Open = true; return p }
	restarted := PeerRestarted{Seat: 3}
	for name, test := range map[string]struct {
		p                       *process
		founding, bootstrapping bool
	}{
		"a restarted node":             {rejoining(t), false, false},
		"a successor":                  {bySuccession(t), true, false},
		"a successor that is open":     {open(bySuccession(t).opening()), false, false},
		"a successor that has expired": {bySuccession(t).expired(), false, false},
		"a successor after a restart":  {bySuccession(t).on(restarted), false, false},
		"the command, open":            {open(byCommand(t).opening()), false, false},
		"the command after a restart":  {byCommand(t).on(restarted), false, true},
		"the command after its time":   {byCommand(t).pass(21 * time.Second), false, false},
	} {
		if r := test.p.report(); r.Founding != test.founding || r.Standing.Bootstrapping != test.bootstrapping {
			t.Errorf("%s: founding %v, bootstrapping %v", name, r.Founding, r.Standing.Bootstrapping)
		}
	}
	p := byCommand(t)
	p.says(p.report().Busy, "waits for a new cluster")
	p = byCommand(t).pass(21 * time.Second)
	p.says(p.report().Busy, "")
}

func TestReportNamesTheSeatAndWhereToLook(t *testing.T) {
	p := seeking(t)
	p.check(p.report().Seat == 2, "an empty node names no seat")
	k := memberMarker(oldDomain)
	k.Seat, k.Peers = 3, seatAddrs
	p = seeking(t, withMarker(k))
	p.check(p.report().Seat == 3 && p.report().LookAt == nil, "it reports %+v", p.report())
	k.Changing = raft.NodeID(7)
	p.check(len(p.report().LookAt) == 3, "it does not say where its newcomer may be")
}
