package join

import (
	"fmt"
	"log/slog"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/server/internal/recovery"
	"ticketing.internal/wire"
)

func (m *Machine) startRejoining(Started) { m.becomeRejoining() }

// becomeRejoining makes the process head for the seat that its marker names.
func (m *Machine) becomeRejoining() {
	k, r := m.Marker, &m.Route
	m.become(Rejoining)
	k.DropSuccessor()
	if r.Path != Rejoin {
		r.Path, r.Seat, r.PeerAddr, r.CredentialEnd = Rejoin, k.Seat, k.PeerAddr, k.CredentialEnd
		m.do(Rerouted{})
	}
	m.write(k.With(m.Self))
}

// becomeLatecomer makes the process head for its seat in another domain, whose roster names its home. member is the
// report of a node of that domain.
func (m *Machine) becomeLatecomer(member *recovery.Report) {
	k := m.Marker
	m.log(slog.LevelInfo, "the other nodes have started a new cluster, and this node takes its seat there",
		"domain", fmt.Sprintf("%x", member.Domain))
	route := Route{Path: Rejoin, Domain: member.Domain, Seat: k.Seat, PeerAddr: k.PeerAddr}
	for _, seat := range member.Roster.Seats {
		route.LookAt = append(route.LookAt, seat.PeerAddr)
	}
	m.renewSelf()
	m.setRoute(route)
	if m.Route.leavesDomain() {
		m.Marker = k.Latecomer(m.newMarker(), member.Roster)
	}
	m.becomeRejoining()
	m.do(Rerouted{})
	m.do(Connect{})
}

func (m *Machine) askToRejoin(Written) {
	k := m.Marker
	request := &wire.ControlRequest{
		Kind: wire.ControlRejoin, Seat: uint8(k.Seat), Self: peer.PairOf(m.Self),
		PeerAddr: k.PeerAddr, ClientAddr: m.cfg.ClientAddr,
	}
	for _, i := range k.Incarnations {
		request.Marker = append(request.Marker, peer.PairOf(i))
	}
	if k.Home != (raft.Home{}) { // A marked roster gives the seat to its home, whichever processes it has had.
		request.Marker = append(request.Marker, wire.PeerPair{Incarnation: k.Home})
	}
	m.ask(request, 0)
}

func (m *Machine) rejoinAnswered(e Answered) {
	switch reply := m.finalAnswer(e); {
	case reply == nil:
	case reply.Code == wire.ControlDone:
		m.becomeAdmitted(reply)
	case raft.Reason(reply.Reason) == raft.ReasonIncarnationKnown:
		m.end(errGivenUp) // It was admitted, did not hear of it, and was given up as a silent learner.
	case raft.Reason(reply.Reason) == raft.ReasonBurned:
		m.neverOpened(nil)
	default:
		m.exclude(fmt.Sprintf("seat %d cannot be taken again: %s", m.Route.Seat, reply.Text))
	}
}

// hasNeverOpened reports, at the end of a round, whether the domain of a rejoin has failed to open. The marker alone
// cannot show that: the last process may have ended before it wrote the opening down, or the newer slot may be damaged.
// So another member must have said the same, and no address may be silent.
func (m *Machine) hasNeverOpened() bool {
	q := m.state.question
	return isUnopened(m.Marker) && !q.sawOpen && q.sawMember && !q.unheard
}

// isUnopened reports whether k is the marker of a first node, and nothing in it says that its domain has opened. Only
// an open domain makes join credentials, and a first node is the only one whose NodeID is its seat.
func isUnopened(k *restart.Marker) bool {
	return !k.Opened && k.Roster.IsZero() && k.HasNodeID(raft.NodeID(k.Seat))
}

// becomeAdmitted writes down as which learner the leader has admitted this process.
func (m *Machine) becomeAdmitted(reply *wire.ControlReply) {
	m.become(Admitted)
	m.state.admitted = reply
	m.Marker.Seat, m.Marker.PeerAddr = raft.Seat(reply.Seat), reply.PeerAddr
	m.write(m.Marker.With(peer.MemberOf(reply.Member)))
}

func (m *Machine) becomeLearner(Written) {
	m.Self = peer.MemberOf(m.state.admitted.Member)
	m.Route.Seat, m.Route.PeerAddr = m.Marker.Seat, m.Marker.PeerAddr
	m.log(slog.LevelInfo, "admitted: catching up with the cluster leader",
		"member", m.Self.String(), "seat", uint8(m.Route.Seat))
	m.startRaft(Member, raft.Start{})
}
