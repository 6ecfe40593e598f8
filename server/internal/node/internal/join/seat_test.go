package join

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

func heardJustNow(s *nodestatus.Status) { s.Members[2].LastHeardMs = new(int64(9999)) }

func neverHeard(s *nodestatus.Status) { s.Members[2].LastHeardMs = nil }

func otherSeatIsReplaced(s *nodestatus.Status) {
	s.Replacement = &nodestatus.Replacement{Seat: 3, NodeID: 6}
}

func TestSeatThatIsNotVacant(t *testing.T) {
	for why, status := range map[string]*wire.ControlReply{
		"cannot be read":      {Code: wire.ControlDone, Data: []byte(`{"term": 1, "members": 5}`)},
		"of its leader":       leaderStatus(func(s *nodestatus.Status) { s.Term = nil }),
		"has no seat 2":       leaderStatus(func(s *nodestatus.Status) { s.Members = s.Members[:2] }),
		"is at n5:5325":       leaderStatus(func(s *nodestatus.Status) { s.Members[2].PeerAddr = "n5:5325" }),
		"has been silent for": leaderStatus(heardJustNow),
	} {
		t.Run(why, func(t *testing.T) {
			p := seeking(t).due().answer(status).due().answer(status).expect(Seeking)
			p.says(p.why(), why)
			p.check(strings.Count(p.logged, why) == 1, "it logs %q", p.logged)
		})
	}
}

func TestSilenceOfAMemberThatTheLeaderHasNeverHeard(t *testing.T) {
	nextTerm := func(s *nodestatus.Status) { s.Term = new(uint64(2)) }
	p := seeking(t).due().answer(leaderStatus(neverHeard)).expect(Seeking)
	p.pass(vacantAfter).due().answer(leaderStatus(neverHeard, nextTerm)).expect(Seeking)
	p.pass(vacantAfter).due().answer(leaderStatus(neverHeard, nextTerm)).expect(Preparing)
}

func TestSearchForALeader(t *testing.T) {
	p := seeking(t).due().fails(errSilent).answer(notLeader(""))
	p.says(p.logged, "")
	p.says(p.why(), "this node is empty: it is looking for a cluster")
	p.due().fails(peer.ErrSecret).fails(&peer.UnprovedRefusal{})
	p.says(p.why(), "this node is empty: it has found no leader")
	p.check(strings.Count(p.logged, "refuses this node") == 2, "it logs %q", p.logged)

	// One round without a leader may be an election, and so may the first answer of the next one.
	p = seeking(t, withMarker(memberMarker(oldDomain))).due().answer(leaderStatus(heardJustNow))
	p.due().fails(errSilent).fails(errSilent).due().fails(errSilent)
	p.says(p.why(), "has no place in a cluster: a cluster runs")
	p.says(p.fails(errSilent).why(), "found no leader")
}

func TestEmptyNodeAdvisesABootstrapOnlyWhenAllOthersAreEmpty(t *testing.T) {
	p := seeking(t)
	advice := func() string { return p.Waiting(p.view).Advice }
	p.due().answer(notLeader("")).answer(notLeader(""))
	p.says(advice(), "run `ticketing cluster bootstrap`")
	for _, err := range []error{peer.ErrSecret, peer.ErrPortClosed, errSilent} {
		p.due().answer(notLeader("")).fails(err)
		p.check(strings.HasPrefix(advice(), "`ticketing cluster status`"), "after %v it advises %q", err, advice())
	}
}

func TestSeatBehindAnotherReplacement(t *testing.T) {
	behind := func() *process { return seeking(t).due().answer(leaderStatus(otherSeatIsReplaced)).expect(Preparing) }
	p := behind().answer(rejected(raft.ReasonUnderWay)).expect(Seeking)
	p.says(p.why(), "when the replacement in seat 3 has finished")
	p.check(!strings.Contains(p.logged+p.why(), "abort"), "it advises at once: %s", p.logged)
	p.pass(takingLimit).due().answer(leaderStatus(otherSeatIsReplaced)).answer(rejected(raft.ReasonUnderWay))
	p.says(p.logged, "`ticketing cluster abort`")

	// The other replacement has begun since this node has looked.
	p = preparing(t).answer(rejected(raft.ReasonUnderWay)).expect(Seeking)
	p.check(!strings.Contains(p.logged, "has failed"), "it logs %q", p.logged)

	behind().answer(done()).expect(Reserving)
	p = behind().fails(errSilent).expect(Seeking)
	p.says(p.logged, "has failed")
}

func TestReplacementThatIsPreparedAlready(t *testing.T) {
	prepared := func(addr string, changes ...func(*nodestatus.Status)) *wire.ControlReply {
		status := leaderStatus(changes...)
		status.Member.NodeID, status.PeerAddr, status.ExpiresMillis = 7, addr, credentialEnd
		return status
	}
	p := seeking(t).due().answer(prepared(ownAddr)).expect(Reserving)
	p.check(p.Self.NodeID == 7 && p.Route.Seat == 2, "it joins as %v with %+v", p.Self, p.Route)
	seeking(t).due().answer(prepared("n4:5325")).expect(Preparing)
	seeking(t).due().answer(prepared(ownAddr, heardJustNow)).expect(Seeking)
}

func TestSeatThatAnOperatorMovesToThisNode(t *testing.T) {
	moving := func(seat int, addr string, id uint32) *wire.ControlReply {
		status := leaderStatus(heardJustNow, func(s *nodestatus.Status) {
			s.Members[2].PeerAddr = "n5:5325"
			s.Replacement = &nodestatus.Replacement{Seat: seat, NodeID: id}
		})
		status.Member.NodeID, status.PeerAddr, status.ExpiresMillis = id, addr, credentialEnd
		return status
	}
	invited := func() *process { return seeking(t).due().answer(moving(2, ownAddr, 7)).expect(Reserving).written() }
	invited().answer(moving(2, ownAddr, 7)).expect(Claiming)
	invited().answer(moving(2, "n4:5325", 8)).expect(Rejoining)
	seeking(t).due().answer(moving(3, ownAddr, 7)).expect(Seeking)
	p := seeking(t).due().answer(moving(2, "n4:5325", 7)).expect(Seeking)
	p.says(p.why(), "not at "+ownAddr+"; `ticketing cluster status`")

	// This node had asked for the replacement itself, and the seat has moved away meanwhile.
	reserving(t).written().answer(moving(2, ownAddr, done().Member.NodeID)).expect(Rejoining)
}

func TestAttemptFails(t *testing.T) {
	p := preparing(t).answer(rejected(raft.ReasonAddressInUse)).expect(Seeking)
	p.due().answer(leaderStatus()).fails(errSilent).expect(Seeking)
	p.check(p.pause() == 2*time.Second, "it pauses for %v", p.pause())

	unusable := done()
	unusable.Member.NodeID = 0
	preparing(t).answer(unusable).expect(Seeking)

	claiming(t).answer(done()).expect(Admitted)

	// With its marker written, it may have been admitted without hearing of it.
	reserving(t).written().fails(errSilent).expect(Rejoining)
	reserving(t).written().answer(leaderStatus(heardJustNow)).expect(Rejoining)
	claiming(t).answer(rejected(raft.ReasonNoReplacement)).expect(Rejoining)
}

func TestTakingASeatNotesTheDomainThatIsLeft(t *testing.T) {
	k := memberMarker(oldDomain)
	k.Earlier = []raft.Domain{ownDomain}
	p := reserving(t, withMarker(k))
	p.check(slices.Equal(p.Marker.Earlier, []raft.Domain{oldDomain}), "it has left %x", p.Marker.Earlier)
	p = reserving(t)
	p.check(p.Marker.Earlier == nil, "it has left %x", p.Marker.Earlier)
}

func TestTakingASeatNotesTheLeasesOfTheCluster(t *testing.T) {
	for name, test := range map[string]struct {
		ready                   bool
		limit, wantMax, wantRun uint32
	}{
		"a leader that grants": {true, 60_000, 60_000, 60_000},
		"a leader that pauses": {false, 60_000, 60_000, 0},
	} {
		prepared := done()
		prepared.Data = leaderStatus(func(s *nodestatus.Status) {
			s.Ready, s.LongestLeaseMillis = test.ready, test.limit
		}).Data
		k := preparing(t).answer(prepared).expect(Reserving).Marker
		if k.MaxLeaseMillis != test.wantMax || k.LongestLeaseMillis != test.wantRun {
			t.Errorf("%s: the marker is %+v", name, k)
		}
	}
}
