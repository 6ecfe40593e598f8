package join

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

// Phase says how far a process has come. Each phase is one bit, so that a value can also be a set of phases.
type Phase uint16

// The phases.
const (
	Seeking   Phase = 1 << iota // The process is in no domain, and asks the other seats for a leader.
	Preparing                   // It asks that leader to prepare the replacement of the silent member in its seat.
	Reserving                   // It writes its marker, and then checks that the member is still silent.
	Claiming                    // It asks that leader to admit it.
	Rejoining                   // It writes its marker, and then asks to replace an earlier process of its own.
	Admitted                    // It writes the NodeID that it was given.
	Founding                    // It agrees with the other first nodes on the first voters of a new domain.
	Opening                     // It takes part in the Raft of a new domain that has not opened yet.
	Member                      // It takes part in the Raft of a domain that has opened.
	Leaving                     // It is about to end, so that the next process can enter another domain.
	Ended
)

// Config is what the environment says about the way in.
type Config struct {
	ClientAddr string    // Clients reach this node at this host:port.
	Automatic  bool      // The node refounds a lost cluster without an operator.
	Seat       raft.Seat // Seat is TICKETING_SEAT.
	Peers      []string  // Peers has the addresses of all seats, in their order.

	Secrets *auth.ClusterSecrets
	Random  *rand.Rand // Random draws incarnations and pauses.
}

// Machine is the way of one process into a cluster. It is not safe for concurrent use.
type Machine struct {
	// The node reads these fields. Once Raft has started, the node also keeps the marker up to date.

	Self   raft.Member // The NodeID of Self is 0 until it is known.
	Route  Route
	Marker *restart.Marker // Marker is what the disk is to say. It is nil if no domain was entered here.

	// These fields last as long as the process.

	cfg       Config
	table     []transition
	startedAt int64 // startedAt is in monotonic ns.
	wasInRaft bool
	waiting   engine.NotReady // The process waits for this until Raft starts.
	vacancy   vacancy         // vacancy is what the process has seen of its seat while it was empty.
	queries   uint64

	state state

	// These fields belong to the event that is being handled.

	view    View
	allowed Phase // The event's transition may lead to these phases.
	actions []Action
}

// state is the phase, and all that belongs to it. Machine.become replaces it as a whole.
type state struct {
	phase   Phase
	dueAt   int64  // dueAt is the time of the next Due, in monotonic ns.
	query   uint64 // query is the id of the query whose answer is awaited, or 0.
	writing bool   // The event Written is awaited.

	question *question  // Seeking and Rejoining use question.
	own      ownAddress // Rejoining, Founding and Opening use own.
	attempt  *attempt   // Preparing, Reserving and Claiming use attempt.
	admitted *wire.ControlReply
	founding *founding // Founding and Opening use founding.
	leaving  *leaving
}

// New returns the machine of a process that begins with route.
func New(cfg Config, route Route) *Machine {
	m := &Machine{cfg: cfg, table: transitions(), Marker: route.Marker, allowed: anyPhase}
	m.Self.Incarnation = m.freshIncarnation()
	m.setRoute(route)
	switch route.Path {
	case Bootstrap:
		m.becomeFounding() // A first node may connect before Started, and shows itself only once.
	case Rejoin:
		m.become(Rejoining)
	default:
		m.become(Seeking)
	}
	return m
}

// UseSecrets has credentials made and verified with secrets from now on.
func (m *Machine) UseSecrets(secrets *auth.ClusterSecrets) { m.cfg.Secrets = secrets }

// Handle takes an event, and returns what to do. An event that has no transition in the present phase changes nothing.
func (m *Machine) Handle(view View, e Event) []Action {
	m.view, m.actions = view, nil
	switch answer := e.(type) {
	case Started:
		m.startedAt = view.Now.Mono
	case Due:
		m.state.dueAt = engine.Never
	case Answered:
		switch answer.Query.id {
		case m.state.query:
			m.state.query = 0
		case m.state.own.query:
			m.state.own.query, e = 0, ownAddressAnswered(answer)
		default:
			return nil
		}
	case Written:
		if !m.state.writing {
			return nil
		}
		m.state.writing = false
	}
	for _, t := range m.table {
		if m.allowed = t.to; m.isIn(t.from) && t.take(m, e) {
			break
		}
	}
	return m.actions
}

// Phase returns the present phase.
func (m *Machine) Phase() Phase { return m.state.phase }

// Deadline returns the mono ns at which the machine needs the event Due.
func (m *Machine) Deadline() int64 { return m.state.dueAt }

// AwaitsWrite reports whether the machine goes on only when the marker is on the disk.
func (m *Machine) AwaitsWrite() bool { return m.state.writing }

// HasRoster reports whether the marker names a roster. Such a node may be needed to refound its cluster.
func (m *Machine) HasRoster() bool { return m.Marker != nil && !m.Marker.Roster.IsZero() }

func (m *Machine) isIn(phases Phase) bool { return m.state.phase&phases != 0 }

// become enters a phase, or begins the present one again.
func (m *Machine) become(next Phase) {
	if m.allowed&next == 0 {
		panic(fmt.Sprintf("join: the table has no such transition from phase %#x to phase %#x", m.state.phase, next))
	}
	m.state = state{phase: next, dueAt: engine.Never}
}

// setRoute makes the process head for another domain or seat.
func (m *Machine) setRoute(r Route) {
	r.Marker = m.Marker
	r.LookAt = slices.DeleteFunc(slices.Clone(r.LookAt), func(addr string) bool { return addr == r.PeerAddr })
	m.Route = r
	m.waiting = engine.NotReady{
		Code: nodestatus.NotReadyJoining, Why: r.Path.String() + ": waiting to be admitted by the leader",
	}
	switch r.Path {
	case Empty:
		m.noteVacancy(stillLooking, "")
	case Bootstrap:
		m.Self.NodeID = raft.NodeID(r.Seat)
		m.waiting.Code, m.waiting.Why = nodestatus.NotReadyBootstrap, "waiting for the other nodes of the "+r.occasion()
	}
}

// renewSelf gives the process another name. What it has promised or was refused stays with the old incarnation.
func (m *Machine) renewSelf() { m.Self = raft.Member{Incarnation: m.freshIncarnation()} }

func (m *Machine) freshIncarnation() (i raft.Incarnation) {
	binary.BigEndian.PutUint64(i[:], m.cfg.Random.Uint64())
	binary.BigEndian.PutUint64(i[8:], m.cfg.Random.Uint64())
	return i
}

// newMarker returns the marker of the first process of this node in the domain of its route.
func (m *Machine) newMarker() *restart.Marker {
	r, self := &m.Route, m.Self
	if r.Path != Bootstrap {
		self.NodeID = 0 // The process has no NodeID until it is admitted.
	}
	return &restart.Marker{
		Domain: r.Domain, Seat: r.Seat, Incarnations: []raft.Member{self},
		PeerAddr: r.PeerAddr, Peers: restart.MergeAddresses(r.LookAt), CredentialEnd: r.CredentialEnd,
	}
}

func (m *Machine) do(a Action) { m.actions = append(m.actions, a) }

func (m *Machine) log(level slog.Level, message string, attrs ...any) {
	m.do(Log{Level: level, Message: message, Attrs: attrs})
}

// write changes the marker, and awaits Written.
func (m *Machine) write(next *restart.Marker) {
	m.Marker, m.state.writing = next, true
	m.do(Write{})
}

// query puts a request to one node, and awaits Answered.
func (m *Machine) query(addr string, request *wire.ControlRequest, patience time.Duration) {
	m.state.query = m.send(addr, request, patience)
}

// send puts a request to one node, and returns the id that its answer will have.
func (m *Machine) send(addr string, request *wire.ControlRequest, patience time.Duration) (id uint64) {
	m.queries++
	m.do(Query{Addr: addr, Request: request, Patience: patience, id: m.queries})
	return m.queries
}

func (m *Machine) dueIn(span time.Duration) { m.state.dueAt = m.view.Now.Mono + int64(span) }

// startRaft enters one of the phases in which the process takes part in Raft.
func (m *Machine) startRaft(next Phase, start raft.Start) {
	m.become(next)
	m.wasInRaft = true
	m.do(StartRaft{start})
}

// end ends the process because of err.
func (m *Machine) end(err error) {
	m.become(Ended)
	m.do(End{err})
}

func (m *Machine) stopped(Stopped) { m.become(Ended) }
