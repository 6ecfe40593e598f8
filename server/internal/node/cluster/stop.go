package cluster

import (
	"fmt"
	"sync/atomic"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/internal/join"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/wire"
)

const (
	// stopAskEvery is how often a node that was told to stop asks for its turn.
	stopAskEvery = int64(time.Second)
	// stopAnswerPatience is how long it waits for an answer until it asks again, and how old a yes may be.
	stopAnswerPatience = int64(3 * time.Second)
	// stopLeaderWait is how long a leader that was told to stop waits before it hands over: by then all others that were told too have
	// asked it, and it can choose one that stays.
	stopLeaderWait = int64(1500 * time.Millisecond)
	// stopLeaderless is how long a node waits for a leader although a majority seems to have ended.
	stopLeaderless = int64(10 * time.Second)
	// stopSayEvery is how often a node says whom it waits for, if that does not change.
	stopSayEvery = int64(30 * time.Second)
	// stopEverybody is for how long everybody may stop after `ticketing cluster can-stop --all`.
	stopEverybody = int64(10 * time.Minute)
)

// stopState is all that a member keeps about stops, beside the turn, which is in its Raft. doc.go has the steps.
type stopState struct {
	own       permission     // once this process was told to stop
	freeTill  int64          // mono ns until which an operator lets everybody stop without asking
	questions []stopQuestion // of others, in the order in which they came; stop_answer.go judges them

	shown atomic.Pointer[string] // what StopStatus returns
}

// permission is what a node that was told to stop knows of its turn (docs/operation/cluster.md, Reboots). All times are mono ns.
type permission struct {
	since    int64       // the patience counts from here; 0: it was not told to stop yet
	last     bool        // it has drained, and asks once more
	newest   raft.NodeID // among the voters of other seats: a larger one is a seat that has come back
	askAt    int64       // when to ask again
	asked    stopLeader  // whom it asked last
	yes      stopLeader  // who has let it go. It is void under any other leader or term
	followed int64       // when it did not lead last, or its turn was asked for first
	handedIn uint64      // the term in which it handed over, drained, since a seat last came back; 0: none
	gaveUp   bool        // it ends without permission
	why      string      // it waited last; "": it has not waited
	said     raft.Member // whom it waited for when it last said so
	saidAt   int64       // when that was; 0: never
}

// stopLeader is a leader in its term.
type stopLeader struct {
	leader raft.Member
	term   uint64
}

// MayStop implements engine.Authority. Before the first yes the node serves on. With the last one it falls silent at once: no later leader
// may count on it.
func (m *Node) MayStop(now lock.Time, last, insist bool) bool {
	p := &m.stop.own
	if p.since == 0 || p.last != last {
		p.last, p.since, p.askAt, p.followed, p.yes = last, now.Mono, now.Mono, now.Mono, stopLeader{}
		if !last && m.asksToStop(now) {
			m.engine.Log.Info("told to stop: this node keeps serving until it is its turn", "at_most", m.cfg.StopPatience)
		}
	}
	switch {
	case !m.asksToStop(now) || p.gaveUp:
	case insist:
		m.stopUnasked("another signal has come")
	case !m.permitted(now):
		return false
	}
	if !p.gaveUp {
		p.why = ""
		m.stop.shown.Store(nil)
	}
	if !m.handedOver() {
		return false
	}
	if last && !m.leads() {
		m.withdraw()
	}
	return true
}

// StopStatus says why this node waits to stop, or why it has stopped without permission. Otherwise it is "". It does
// not need the engine's lock.
func (m *Node) StopStatus() string {
	if text := m.stop.shown.Load(); text != nil {
		return *text
	}
	return ""
}

// asksToStop reports whether the others may need this node. A process that joins, a learner, and a node of a domain that is not open ask nobody.
func (m *Node) asksToStop(now lock.Time) bool {
	return m.cfg.StopPatience > 0 && m.running && m.registry().Open && m.replica.state.Voter && now.Mono >= m.stop.freeTill
}

// permitted reports whether this node may go on to stop, and does what is due for that.
func (m *Node) permitted(now lock.Time) bool {
	p, st := &m.stop.own, &m.replica.state
	if newest := m.newestOther(); newest != p.newest {
		p.newest, p.since, p.handedIn = newest, now.Mono, 0
	}
	if !m.leads() {
		p.followed = now.Mono
	}
	switch present := (stopLeader{st.Leader, st.Term}); {
	case p.yes == present:
		return true
	case now.Mono-p.since >= int64(m.cfg.StopPatience):
		m.stopUnasked(fmt.Sprintf("it was not its turn for %v", m.cfg.StopPatience))
	case m.leads():
		m.handOverToStop(now)
	case st.Leader.IsZero():
		m.awaitLeaderToStop(now)
	case now.Mono >= p.askAt || p.asked != present:
		m.askToStop(now, present)
	}
	return p.gaveUp
}

// awaitLeaderToStop gives up only if a majority is known to have ended. Members that are only silent may come back, and
// then the cluster needs this node.
func (m *Node) awaitLeaderToStop(now lock.Time) {
	gone := func(voter raft.Member) bool {
		info := m.registry().Member(voter)
		return info != nil && m.Transport.Gone(voter, info.Seat)
	}
	switch {
	case now.Mono-max(m.replica.leaderlessAt, m.stop.own.since) < stopLeaderless:
	case m.replica.raft.MajorityWithout(gone):
		m.waitsToStop(now, raft.Member{}, "no leader is known, and the nodes that are silent may come back")
	default:
		m.stopUnasked("there is no leader to ask, and a majority of the nodes has ended")
	}
}

// newestOther is the highest NodeID among the voters of other seats.
func (m *Node) newestOther() (newest raft.NodeID) {
	for _, info := range m.registry().Members {
		if info.Seat != m.Plan.Seat && !info.Learner {
			newest = max(newest, info.Member.NodeID)
		}
	}
	return newest
}

// stopUnasked has this node end without permission, because of why.
func (m *Node) stopUnasked(why string) {
	m.stop.own.gaveUp = true
	if waited := m.stop.own.why; waited != "" {
		why += ". It was waiting because " + waited
	}
	m.stop.shown.Store(new("Stopped without permission: " + why))
	m.engine.Log.Warn("this node stops without permission: if that leaves no majority, no locks are granted; "+
		wire.SeeStatus, "why", why)
}

// handOverToStop lets somebody else lead who stays, for a leader cannot let itself go. If all others stop too, it goes last. Once it has
// drained it serves nobody, so that anybody else is better.
func (m *Node) handOverToStop(now lock.Time) {
	p, node := &m.stop.own, m.replica.raft
	if m.replica.state.Transferring || !p.last && now.Mono-p.followed < stopLeaderWait || m.keepsLead(now) {
		return
	}
	to, turn := node.Successor(), node.StopTurn()
	switch {
	case p.last || turn == m.Plan.Seat || turn == 0 && !to.IsZero(): // with the turn of another, the next leader would not know of it
		_ = node.TransferLeadership(to) // zero: anybody, also one who stops later; refused or not, it is tried again
		if p.last {
			p.handedIn = m.replica.state.Term
		}
	case now.Mono >= p.askAt:
		p.askAt = now.Mono + stopAskEvery
		m.waitsToStop(now, m.Self, "this node leads, and stops last, when the other stopping nodes are back")
	}
}

// keepsLead reports whether a drained node to which leadership has come back holds on to it: long enough for a restarted node to be
// admitted and to catch up. Else two that have drained hand it to and fro, and the one that they wait for never gets in.
func (m *Node) keepsLead(now lock.Time) bool {
	p, under := &m.stop.own, m.registry().Replacement
	if p.handedIn == 0 || p.handedIn == m.replica.state.Term {
		return false
	}
	return now.Mono-p.followed < m.replica.electionPatience+2*int64(join.AskPauseMax) || under != nil && under.Admitted()
}

// handedOver has a leader that ends let another one lead, if somebody can, and reports whether that is over.
func (m *Node) handedOver() bool {
	if m.replica.raft == nil || !m.leads() {
		return true
	}
	// A hand-over that nobody took over in time is followed by a while in which no other may begin.
	return !m.replica.state.Transferring && m.replica.raft.TransferLeadership(raft.Member{}) != nil
}

// askToStop asks the leader for this node's turn.
func (m *Node) askToStop(now lock.Time, leader stopLeader) {
	info := m.registry().Member(leader.leader)
	if info == nil {
		return // it is a voter since a moment ago
	}
	p, last, askedAt := &m.stop.own, m.stop.own.last, now.Mono
	p.asked, p.askAt = leader, now.Mono+stopAnswerPatience
	m.tellOfStop(now, info, m.Self, func(now lock.Time, reply *wire.ControlReply) {
		if !m.running || p.last != last || p.gaveUp {
			return
		}
		p.askAt = now.Mono + stopAskEvery
		switch whom := peer.MemberOf(reply.Member); {
		case reply.Code == wire.ControlNotLeader:
			m.waitsToStop(now, whom, "the cluster leader is changing")
		case reply.Code != wire.ControlDone:
			m.waitsToStop(now, whom, reply.Text)
		case whom == leader.leader && now.Mono-askedAt < stopAnswerPatience:
			p.yes = leader
		}
	})
}

// tellOfStop tells another member that who is to stop: the leader, which says whether it may, or the node itself, which says who leads.
func (m *Node) tellOfStop(now lock.Time, to *raft.MemberInfo, who raft.Member, answer func(lock.Time, *wire.ControlReply)) {
	silent := &wire.ControlReply{Code: wire.ControlUnavailable, Member: peer.PairOf(to.Member)}
	request := &wire.ControlRequest{Kind: wire.ControlStop, Self: peer.PairOf(who)}
	m.Link.Query(now, to.PeerAddr, request, time.Duration(stopAnswerPatience), func(now lock.Time, reply *wire.ControlReply, err error) {
		if err != nil {
			reply, silent.Text = silent, "the leader does not answer: "+err.Error()
		}
		answer(now, reply)
	})
}

// waitsToStop logs whom this node waits for: at once if that is news, else now and then. whom is zero if it is nobody in particular.
func (m *Node) waitsToStop(now lock.Time, whom raft.Member, why string) {
	p := &m.stop.own
	if why != p.why {
		p.why = why
		m.stop.shown.Store(new("Waiting to stop: " + why))
	}
	becomesLong := p.saidAt-p.since < advicePatience && now.Mono-p.since >= advicePatience
	if p.saidAt != 0 && whom == p.said && now.Mono-p.saidAt < stopSayEvery && !becomesLong {
		return
	}
	p.said, p.saidAt = whom, now.Mono
	text := "waiting to stop"
	if now.Mono-p.since >= int64(m.cfg.StopPatience/2) { // A shorter wait is usual while another machine reboots.
		text += ": a second signal ends this wait; to end a cluster on purpose, run `ticketing cluster can-stop --all`"
	}
	log := m.logAfter(now.Mono - p.since)
	log(text, "why", why, "stops_anyway_in", m.stopsIn(now).Round(time.Second))
}

// stopsIn returns how much longer a node that was told to stop waits for its turn.
func (m *Node) stopsIn(now lock.Time) time.Duration {
	if m.stop.own.gaveUp {
		return 0
	}
	return max(m.cfg.StopPatience-time.Duration(now.Mono-m.stop.own.since), 0)
}

// letEverybodyStop has this node stop without asking for a while, or ask again.
func (m *Node) letEverybodyStop(now lock.Time, may bool) {
	p := &m.stop
	switch {
	case may:
		p.freeTill = now.Mono + stopEverybody
		m.engine.Log.Warn("an operator lets all nodes stop: this one does not wait for its turn, and once a majority has stopped, the cluster and its locks are lost; "+
			"`ticketing cluster can-stop --all --cancel` takes that back", "until", m.allMayStopUntil(now).Format(time.RFC3339))
	case now.Mono < p.freeTill:
		p.freeTill = 0
		m.engine.Log.Warn("an operator has cancelled `can-stop --all`: this node waits for its turn again")
	}
}

// allMayStopUntil is how long this node may stop without asking, by its wall clock; nil: it may not.
func (m *Node) allMayStopUntil(now lock.Time) *time.Time {
	left := m.stop.freeTill - now.Mono
	if left <= 0 {
		return nil
	}
	return new(time.UnixMilli(now.Wall + left/int64(time.Millisecond)).UTC().Truncate(time.Second))
}
