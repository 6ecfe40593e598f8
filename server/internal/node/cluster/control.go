package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/internal/join"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/wire"
)

// Bounds of how long a join credential may be valid.
const (
	leastValid = time.Second
	mostValid  = 24 * time.Hour
)

// Control implements peer.Driver: it answers operators and joiners.
func (m *Node) Control(now lock.Time, from *peer.Introduction, request *wire.ControlRequest, answer func(*wire.ControlReply)) {
	switch request.Kind {
	case wire.ControlStatus:
		answer(m.statusReply())
	case wire.ControlTransfer:
		m.onceHeard(func(lock.Time) { answer(m.transfer(raft.Seat(request.Seat))) })
	case wire.ControlGiveWay:
		asker := from.Sender
		m.onceHeard(func(now lock.Time) { answer(m.giveWay(now, asker)) })
	case wire.ControlCanStop:
		m.onceHeard(func(now lock.Time) { m.canStop(now, request, answer) })
	case wire.ControlStop:
		if request.Self == (wire.PeerPair{}) { // a ping
			answer(m.reply(wire.ControlRejected, ""))
			return
		}
		m.onceHeard(func(lock.Time) { answer(m.letStop(peer.MemberOf(request.Self))) })
	case wire.ControlSurvey:
		answer(m.surveyReply())
	case wire.ControlCompareSecrets:
		if from != nil {
			m.secrets.noteQuestion(now.Mono, from.Seat)
		}
		answer(m.secretsReply(request.Question))
	case wire.ControlMaxLease:
		m.raiseMaxLease(now, request.WantedMillis, answer)
	case wire.ControlFound:
		m.handle(join.SuccessorOffered{Request: request, Asker: answer})
	case wire.ControlBootstrap:
		m.handle(join.BootstrapOffered{Request: request, Asker: answer})
	case wire.ControlRestart, wire.ControlStartOver:
		m.handle(join.RestartAsked{Request: request, Asker: answer})
	default:
		// Its connection may have been let in while this process was in another domain.
		if from != nil && from.Role == wire.PeerRoleJoin && from.Domain != m.Plan.Domain {
			answer(m.reply(wire.ControlUnavailable, raft.RefuseDomain.Error()))
			return
		}
		if request.Kind == wire.ControlNote {
			answer(m.noteReply(peer.MemberOf(request.Self)))
			return
		}
		if request.Kind == wire.ControlNoteLease {
			answer(m.noteLeaseReply(request))
			return
		}
		m.noteCopy(from, request)
		m.change(now, request, answer)
	}
}

// noteCopy names a process that asks to rejoin in the seat and under the address of this one.
func (m *Node) noteCopy(from *peer.Introduction, r *wire.ControlRequest) {
	if from != nil && r.Kind == wire.ControlRejoin && r.PeerAddr == m.Plan.PeerAddr {
		m.engine.Log.Warn("another process asks for this node's seat, with a copy of this node's state directory: "+
			"stop that process", "from", from.Remote(), "client_addr", r.ClientAddr)
	}
}

// change puts a request that changes the membership into the log.
func (m *Node) change(now lock.Time, request *wire.ControlRequest, answer func(*wire.ControlReply)) {
	c, err := m.controlOf(now, request)
	if err != nil {
		answer(&wire.ControlReply{Code: wire.ControlRejected, Reason: uint8(raft.ReasonMalformed), Text: err.Error()})
		return
	}
	if c.Kind == raft.ControlRejoin {
		m.handle(join.PeerRestarted{Seat: c.Seat})
	}
	m.replica.proposeControl(now, c, func(o raft.Outcome, err error) {
		if reason, ok := errors.AsType[raft.Reason](err); ok && !reason.Retry() {
			m.refuseForGood(reason, answer)
			return
		}
		if o.Reason != 0 {
			err = o.Reason
		}
		if err != nil {
			answer(m.refusalReply(m.explain(c, err)))
			return
		}
		reply := m.statusReply()
		reply.Seat, reply.Member, reply.PeerAddr, reply.ExpiresMillis = uint8(o.Seat), peer.PairOf(o.Member), o.PeerAddr, o.ExpiresMillis
		answer(reply)
	})
}

// refuseForGood gives a final refusal that did not go through the log. A leader that has stood still may have been
// deposed, so it first needs a new answer from a majority. An answer counts as new by the time of its arrival, so one
// that the network has held back since before the standstill can still mislead the leader.
func (m *Node) refuseForGood(err error, answer func(*wire.ControlReply)) {
	asked := m.replica.raft.Ticks()
	m.onceHeard(func(lock.Time) {
		if m.replica.raft == nil || !m.replica.raft.MajoritySince(asked) {
			err = raft.ErrNotServing
		}
		answer(m.refusalReply(err))
	})
}

// explain adds to a refusal of c what its reason alone does not say.
func (m *Node) explain(c *raft.Control, err error) error {
	under := m.registry().Replacement
	switch {
	case errors.Is(err, raft.ReasonTooSoon) && m.replica.raft.BackOff(c) > 0:
		return fmt.Errorf("%w %d s; at the last attempt the leader could not reach this node at %s: check that this "+
			"is its address, and that no firewall blocks it", err, wholeSeconds(m.replica.raft.BackOff(c)), c.PeerAddr)
	case errors.Is(err, raft.ReasonTooSoon):
		return fmt.Errorf("%w %d s", err, wholeSeconds(m.replica.raft.RejoinPause(c.Seat)))
	case errors.Is(err, raft.ReasonUnderWay) && under != nil:
		return fmt.Errorf("%w: %s", err, replacementText(under))
	}
	return err
}

// wholeSeconds rounds d up.
func wholeSeconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

// controlOf translates a request.
func (m *Node) controlOf(now lock.Time, r *wire.ControlRequest) (*raft.Control, error) {
	c := &raft.Control{Seat: raft.Seat(r.Seat), PeerAddr: r.PeerAddr, ClientAddr: r.ClientAddr}
	switch r.Kind {
	case wire.ControlPrepare:
		valid := time.Duration(min(r.ValidMillis, uint64(mostValid.Milliseconds()))) * time.Millisecond
		c.Kind, c.ExpiresMillis = raft.ControlPrepare, now.Wall+max(valid, leastValid).Milliseconds()
	case wire.ControlAbort:
		c.Kind, c.Cause = raft.ControlAbort, raft.AbortOperator
	case wire.ControlAdmit:
		return c, m.readJoin(c, r)
	case wire.ControlRejoin:
		c.Kind, c.Newcomer.Incarnation = raft.ControlRejoin, r.Self.Incarnation
		for _, p := range r.Marker {
			c.Marker = append(c.Marker, peer.MemberOf(p))
		}
	default:
		return nil, errors.New("an unknown request")
	}
	return c, nil
}

// readJoin takes from the credential what only it may say.
func (m *Node) readJoin(c *raft.Control, r *wire.ControlRequest) error {
	credential, id, err := auth.ParseJoin(m.Transport.Secrets, r.Credential)
	if err != nil {
		return err
	}
	if raft.Domain(credential.Domain) != m.Plan.Domain {
		return errors.New("the join credential belongs to another cluster")
	}
	c.Kind, c.Seat, c.Credential = raft.ControlAdmit, raft.Seat(credential.Seat), raft.CredentialID(id)
	c.Newcomer = raft.Member{NodeID: raft.NodeID(credential.NodeID), Incarnation: r.Self.Incarnation}
	c.PeerAddr, c.ExpiresMillis = credential.PeerAddr, credential.NotAfterMillis
	return nil
}

// reply is what this node says, with the seat that was asked.
func (m *Node) reply(code wire.ControlStatusCode, text string) *wire.ControlReply {
	return &wire.ControlReply{Code: code, Text: text, Domain: m.Plan.Domain, Seat: uint8(m.Plan.Seat)}
}

// refusalReply turns an error of raft into the reply to a request.
func (m *Node) refusalReply(err error) *wire.ControlReply {
	var reason raft.Reason
	reply := m.reply(wire.ControlUnavailable, err.Error())
	switch {
	case errors.As(err, &reason):
		reply.Code, reply.Reason = wire.ControlRejected, uint8(reason)
	case errors.Is(err, raft.ErrNotLeader):
		reply.Code, reply.Leader = wire.ControlNotLeader, m.leaderPeerAddr()
		if k := m.join.Marker; m.registry().Open || k != nil && k.Opened && k.Domain == m.Plan.Domain {
			reply.Reason = uint8(raft.ReasonAlreadyOpen) // for one that does not know whether its domain ever was
		}
	case errors.Is(err, errFateUnknown):
		reply.Code = wire.ControlUnknown
	}
	return reply
}

// leaderPeerAddr is where the leader is asked, "" if none is known.
func (m *Node) leaderPeerAddr() string {
	if info := m.registry().Member(m.replica.state.Leader); info != nil {
		return info.PeerAddr
	}
	return ""
}

func (m *Node) statusReply() *wire.ControlReply {
	data, err := json.Marshal(m.engine.Describe())
	if err != nil {
		return m.refusalReply(err)
	}
	reply := m.reply(wire.ControlDone, "")
	if !m.leads() { // it knows less than the leader
		reply = m.reply(wire.ControlNotLeader, raft.ErrNotLeader.Error())
	}
	reply.Leader, reply.Data = m.leaderPeerAddr(), data
	if under := m.registry().Replacement; under != nil && !under.Admitted() { // for an empty node at that address
		reply.Member, reply.PeerAddr = peer.PairOf(under.Newcomer), under.PeerAddr
		reply.ExpiresMillis = under.ExpiresMillis
	}
	return reply
}

// transfer hands leadership to the voter of a seat; 0: to anybody.
func (m *Node) transfer(seat raft.Seat) *wire.ControlReply {
	if m.replica.raft == nil {
		return m.refusalReply(raft.ErrNotLeader)
	}
	voter := &raft.MemberInfo{}
	if seat != 0 {
		if voter = m.registry().Voter(seat); voter == nil {
			return m.refusalReply(raft.ReasonUnknownSeat)
		}
	}
	if voter.Member == m.Self && m.leads() {
		return m.reply(wire.ControlDone, m.seatText(m.Self)+" leads already")
	}
	err := m.replica.raft.TransferLeadership(voter.Member)
	switch {
	case errors.Is(err, raft.ErrNotEligible) && seat != 0:
		return m.reply(wire.ControlRejected, m.absence(voter.Member)+": name another seat")
	case errors.Is(err, raft.ErrNotEligible):
		return m.reply(wire.ControlRejected, "no other node answers: "+wire.SeeStatus)
	case err != nil:
		return m.refusalReply(err)
	}
	return m.reply(wire.ControlDone, "")
}

// replacementText says which replacement others wait for, and how it ends.
func replacementText(r *raft.Replacement) string {
	text := fmt.Sprintf("seat %d is being replaced by node %d (%s): wait for it", r.Seat, r.Newcomer.NodeID, phaseName(r))
	if !r.Admitted() { // Once its node has come, it finishes or is given up without an operator.
		text += ", or cancel it with `ticketing cluster abort`"
	}
	return text
}

// seatText names a member as operators do.
func (m *Node) seatText(of raft.Member) string {
	info := m.registry().Member(of)
	if info == nil {
		return of.String()
	}
	return fmt.Sprintf("seat %d (%s)", info.Seat, info.PeerAddr)
}

// absence says why a voter does not count as alive and up to date. Called on the leader.
func (m *Node) absence(of raft.Member) string {
	st, seat := m.replica.raft.Status(), m.seatText(of)
	p := peerOf(&st, of)
	if p == nil {
		return seat + " is new"
	}
	silence := time.Duration(p.HeardTicks) * raftTick
	switch {
	case !p.Heard:
		return seat + " does not answer"
	case silence > 3*m.cfg.Heartbeat:
		return fmt.Sprintf("%s has not answered for %v", seat, silence)
	case p.Snapshot:
		return seat + " is being sent a snapshot"
	case p.Match < st.Last:
		return fmt.Sprintf("%s is %d entries behind", seat, st.Last-p.Match)
	}
	return seat + " is catching up"
}
