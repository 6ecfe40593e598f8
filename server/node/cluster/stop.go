package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/node/peer"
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
	// stopLeaderless is how long a node without a leader waits for one.
	stopLeaderless = int64(10 * time.Second)
	// stopSayEvery is how often a node says whom it waits for, if that does not change.
	stopSayEvery = int64(30 * time.Second)
	// stopEverybody is for how long everybody may stop after `ticketing cluster can-stop --all`.
	stopEverybody = int64(10 * time.Minute)
)

// permission is what a node that was told to stop knows of its turn (docs/cluster.md, Reboots). All times are mono ns.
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
	said     raft.Member // whom it waited for when it last said so
	saidAt   int64       // when that was; 0: never
	freeTill int64       // until then everybody may stop
}

// stopLeader is a leader in its term.
type stopLeader struct {
	leader raft.Member
	term   uint64
}

// MayStop implements engine.Authority. Before the first yes the node serves on. With the last one it falls silent at once: no later leader
// may count on it.
func (m *Node) MayStop(now lock.Time, last, insist bool) bool {
	p := &m.permission
	if p.since == 0 || p.last != last {
		p.last, p.since, p.askAt, p.followed, p.yes = last, now.Mono, now.Mono, now.Mono, stopLeader{}
		if !last && m.asksToStop(now) {
			m.engine.Log.Info("told to stop: this node serves on until it is its turn", "at_most", m.cfg.StopPatience)
		}
	}
	switch {
	case !m.asksToStop(now) || p.gaveUp:
	case insist:
		m.stopUnasked("another signal has come")
	case !m.permitted(now):
		return false
	}
	if !m.handedOver() {
		return false
	}
	if last && !m.leads() {
		m.withdraw()
	}
	return true
}

// asksToStop reports whether the others may need this node. A process that joins, a learner, and a node of a domain that is not open ask nobody.
func (m *Node) asksToStop(now lock.Time) bool {
	return m.cfg.StopPatience > 0 && m.running && m.registry().Open && m.replica.state.Voter && now.Mono >= m.permission.freeTill
}

// permitted reports whether this node may go on to stop, and does what is due for that.
func (m *Node) permitted(now lock.Time) bool {
	p, st := &m.permission, &m.replica.state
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
		if now.Mono-max(m.replica.leaderlessAt, p.since) >= stopLeaderless {
			m.stopUnasked("there is no leader to ask")
		}
	case now.Mono >= p.askAt || p.asked != present:
		m.askToStop(now, present)
	}
	return p.gaveUp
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
	m.permission.gaveUp = true
	m.engine.Log.Warn("this node stops without permission: if that leaves no majority, the cluster is over until the others are back, and for good "+
		"if they have ended; then make a new one with `ticketing cluster init --after-loss`", "why", why)
}

// handOverToStop lets somebody else lead who stays, for a leader cannot let itself go. If all others stop too, it goes last. Once it has
// drained it serves nobody, so that anybody else is better.
func (m *Node) handOverToStop(now lock.Time) {
	p, node := &m.permission, m.replica.raft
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
		m.waitsToStop(now, m.Self, "this node leads, and goes when the others that stop are back")
	}
}

// keepsLead reports whether a drained node to which leadership has come back holds on to it: long enough for a restarted node to be
// admitted and to catch up. Else two that have drained hand it to and fro, and the one that they wait for never gets in.
func (m *Node) keepsLead(now lock.Time) bool {
	p, under := &m.permission, m.registry().Replacement
	if p.handedIn == 0 || p.handedIn == m.replica.state.Term {
		return false
	}
	return now.Mono-p.followed < m.replica.electionPatience+2*int64(askPauseMax) || under != nil && under.Admitted()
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
	p, last, askedAt := &m.permission, m.permission.last, now.Mono
	p.asked, p.askAt = leader, now.Mono+stopAnswerPatience
	m.tellOfStop(now, info, m.Self, func(now lock.Time, reply *wire.ControlReply) {
		if !m.running || p.last != last {
			return
		}
		p.askAt = now.Mono + stopAskEvery
		switch whom := peer.MemberOf(reply.Member); {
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
	p := &m.permission
	if p.saidAt != 0 && whom == p.said && now.Mono-p.saidAt < stopSayEvery {
		return
	}
	p.said, p.saidAt = whom, now.Mono
	m.engine.Log.Info("waiting to stop: a second signal ends this wait; to end a cluster on purpose, run `ticketing cluster can-stop --all`",
		"why", why)
}

// stopQuestion is a question of who may stop that a leader has not judged yet.
type stopQuestion struct {
	asked uint64 // tick of Raft
	judge func(now lock.Time)
}

// onceHeard has a leader judge a question when every other voter has answered it since, or is silent: one that has crashed a moment ago must
// not be counted. Others judge at the end of this batch.
func (m *Node) onceHeard(judge func(now lock.Time)) {
	q := stopQuestion{judge: judge}
	if m.replica.raft != nil {
		q.asked = m.replica.raft.Ticks()
	}
	m.stopQuestions = append(m.stopQuestions, q)
}

// judgeStops judges the questions whose time has come.
func (m *Node) judgeStops(now lock.Time) {
	for len(m.stopQuestions) > 0 && (m.replica.raft == nil || m.replica.raft.HeardSince(m.stopQuestions[0].asked)) {
		q := m.stopQuestions[0]
		m.stopQuestions = slices.Delete(m.stopQuestions, 0, 1)
		q.judge(now)
	}
}

// letStop answers a node that was told to stop, or the leader, which says that it is this node's turn.
func (m *Node) letStop(who raft.Member) *wire.ControlReply {
	if who == m.Self && m.replica.raft != nil {
		m.replica.raft.NoteTurn()
		reply := m.reply(wire.ControlDone, "")
		reply.Member = peer.PairOf(m.replica.state.Leader)
		return reply
	}
	seat := raft.Seat(0) // of nobody
	if info := m.registry().Member(who); info != nil {
		seat = info.Seat
	}
	return m.stopReply(seat, raft.StopProcess)
}

// canStop answers an operator.
func (m *Node) canStop(now lock.Time, r *wire.ControlRequest, answer func(*wire.ControlReply)) {
	if r.Everybody || r.AskAgain {
		m.letEverybodyStop(now, r.Everybody)
		answer(m.reply(wire.ControlDone, ""))
		return
	}
	seat := cmp.Or(raft.Seat(r.Seat), m.Plan.Seat)
	if !r.TakeTurn {
		answer(m.stopReply(seat, raft.StopQuestion))
		return
	}
	if reply := m.stopReply(seat, raft.StopOperator); reply.Code == wire.ControlDone {
		m.tellTurn(now, m.registry().Voter(seat), reply, answer)
	} else {
		answer(reply)
	}
}

// tellTurn tells a node that an operator has its turn, and then the operator. The machine may go down without asking again, so the next
// leader must hear from the node itself whose turn it is. If there is one already, which may not have heard, the operator has to ask again.
func (m *Node) tellTurn(now lock.Time, who *raft.MemberInfo, yes *wire.ControlReply, answer func(*wire.ControlReply)) {
	if who.Member == m.Self {
		m.replica.raft.NoteTurn()
	}
	if !m.replica.raft.Hears(who.Member) { // it is this node, or down already
		answer(yes)
		return
	}
	term, no := m.replica.state.Term, m.reply(wire.ControlRejected, m.seatText(who.Member)+" did not hear that it is its turn: ask again")
	m.tellOfStop(now, who, who.Member, func(_ lock.Time, reply *wire.ControlReply) {
		if reply.Code != wire.ControlDone || peer.MemberOf(reply.Member) != m.Self || m.replica.state.Term != term {
			answer(no)
			return
		}
		answer(yes)
	})
}

// letEverybodyStop has this node stop without asking for a while, or ask again.
func (m *Node) letEverybodyStop(now lock.Time, may bool) {
	p := &m.permission
	switch {
	case may:
		p.freeTill = now.Mono + stopEverybody
		m.engine.Log.Warn("an operator lets all nodes stop: this one does not wait for its turn, and once a majority has stopped, the cluster and its locks are lost; "+
			"`ticketing cluster can-stop --all --cancel` takes that back", "until", m.allMayStopUntil(now).Format(time.RFC3339))
	case now.Mono < p.freeTill:
		p.freeTill = 0
		m.engine.Log.Warn("an operator has taken back that all nodes may stop: this one waits for its turn again")
	}
}

// allMayStopUntil is how long this node may stop without asking, by its wall clock; nil: it may not.
func (m *Node) allMayStopUntil(now lock.Time) *time.Time {
	left := m.permission.freeTill - now.Mono
	if left <= 0 {
		return nil
	}
	return new(time.UnixMilli(now.Wall + left/int64(time.Millisecond)).UTC().Truncate(time.Second))
}

// stopReply says whether the node of a seat may stop now, or what it waits for.
func (m *Node) stopReply(seat raft.Seat, who raft.StopAsker) *wire.ControlReply {
	if m.replica.raft == nil {
		return m.refusalReply(raft.ErrNotLeader)
	}
	err := m.replica.raft.MayStop(seat, who)
	var no raft.StopRefusal
	switch {
	case errors.As(err, &no):
		whom, text := m.stopRefusal(seat, no)
		reply := m.reply(wire.ControlRejected, text)
		reply.Member = peer.PairOf(whom)
		return reply
	case err != nil:
		return m.refusalReply(err)
	}
	reply := m.reply(wire.ControlDone, m.seatText(m.registry().Voter(seat).Member)+" may stop")
	reply.Seat, reply.Member = uint8(seat), peer.PairOf(m.Self)
	return reply
}

// stopRefusal says for whom the node of a seat has to wait, and why; zero: for nobody in particular.
func (m *Node) stopRefusal(seat raft.Seat, no raft.StopRefusal) (whom raft.Member, why string) {
	registry := m.registry()
	switch {
	case no.Turn != 0:
		whom = registry.Voter(no.Turn).Member
		return whom, "it is the turn of " + m.seatText(whom) + ": wait until it is back, or for 2 min if it does not stop after all"
	case no.Waits != 0:
		whom = registry.Voter(no.Waits).Member
		return whom, fmt.Sprintf("%s waits for its turn, and seat %d has had one", m.seatText(whom), seat)
	case !no.Silent.IsZero():
		return no.Silent, m.absence(no.Silent) + ": wait until it is back, or away for 2 min"
	case !no.Missing.IsZero():
		return no.Missing, fmt.Sprintf("%s, and without it and seat %d there is no majority: wait, or start it", m.absence(no.Missing), seat)
	}
	if r := registry.Replacement; r != nil && r.Admitted() {
		return whom, replacementText(r)
	}
	return whom, "a change of the members is under way: wait for it"
}
