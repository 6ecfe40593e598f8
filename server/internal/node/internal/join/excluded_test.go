package join

import (
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/recovery"
	"ticketing.internal/wire"
)

func refused(reason raft.Refusal, voter raft.Member, text string) Refused {
	return Refused{Why: peer.Refusal{Reason: reason, Voter: voter, Text: text}}
}

func TestRefusals(t *testing.T) {
	nobody := raft.Member{}
	retired, nodeIDUsed := refused(raft.RefuseRetired, nobody, ""), refused(raft.RefuseOtherIncarnation, nobody, "")
	replaced, givenUp := refused(raft.RefuseRetired, member(9), ""), refused(raft.RefuseRetired, member(2), "")
	restarted := PeerRestarted{Seat: 3}
	for name, test := range map[string]struct {
		p    *process
		e    Event
		want outcome
	}{
		"a member that waits is replaced":    {inRaft(t), replaced, restarts},
		"a learner is given up":              {inRaft(t), givenUp, restarts},
		"a node without a marker is retired": {byCommand(t), replaced, waitsAnew},
		"another refusal names a voter":      {inRaft(t), refused(raft.RefuseDomain, member(9), ""), stays},
		"a member has regressed":             {inRaft(t), refused(raft.RefuseRegressed, nobody, ""), restarts},
		"a member meets a lagging node":      {inRaft(t), nodeIDUsed, stays},
		"a first node's seat is used":        {byCommand(t), nodeIDUsed, waitsAnew},
		"a first node's NodeID is retired":   {byCommand(t), retired, waitsAnew},
		"a successor's seat is used":         {bySuccession(t), nodeIDUsed, stays},
		"a successor's NodeID is retired":    {bySuccession(t), retired, stays},
		"a successor has regressed":          {bySuccession(t), refused(raft.RefuseRegressed, nobody, ""), restarts},
		"a successor in Raft is retired":     {bySuccession(t).opening(), retired, restarts},

		"the credential was handed over":  {byCommand(t), restarted, stays},
		"the credential is a successor's": {bySuccession(t), restarted, stays},
	} {
		t.Run(name, func(t *testing.T) {
			test.p.t = t
			test.p.on(test.e).comesTo(test.want)
		})
	}
}

func TestSurveyShowsThatTheClusterHasGoneOn(t *testing.T) {
	survey := func(r *recovery.Report) Surveyed {
		s := new(recovery.Survey)
		s.Add(leaderAddr, &wire.ControlReply{Data: r.Encode()}, nil, 0)
		return Surveyed{s}
	}
	elsewhere := survey(&recovery.Report{Domain: raft.Domain{0xee}, HearsLeader: true})
	rejoining(t).on(elsewhere).comesTo(waitsAnew)
	inRaft(t).on(elsewhere).comesTo(stays)
	rejoining(t).on(survey(&recovery.Report{Domain: ownDomain, HearsLeader: true})).comesTo(stays)

	later := memberMarker(ownDomain).Roster
	later.Generation, later.Seats[1].Home = 2, raft.Home{9}
	replaced := survey(&recovery.Report{Seat: 1, Homes: []raft.Home{later.Seats[0].Home}, Roster: later})
	rejoining(t).on(replaced).comesTo(waitsAnew)
	seeking(t, withMarker(memberMarker(ownDomain))).on(replaced).comesTo(stays)
	byCommand(t, withMarker(memberMarker(oldDomain))).on(replaced).comesTo(stays)
}
