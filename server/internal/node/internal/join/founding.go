package join

import (
	"log/slog"
	"slices"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/server/internal/recovery"
	"ticketing.internal/server/nodestatus"
)

const (
	// repeatPause is how often acceptances are sent again, for nodes that do not take part in Raft yet.
	repeatPause = time.Second
	// burnGrace is how long after the credential's end a node waits for a domain that does not open.
	burnGrace = 60 * time.Second
)

// founding is the state of a first node of a domain that has not opened yet.
type founding struct {
	boot      *raft.Bootstrap
	prior     peer.PriorLeases    // This process says prior in its handshakes.
	beganAt   int64               // This process began to take part at this time, in monotonic ns.
	accepting *raft.InitialConfig // The process accepts this once its marker is on the disk.

	missing   []raft.Seat // These seats had not taken part when the credential ended.
	restarted raft.Seat   // restarted is the seat of a first node that has restarted, or 0.
	burned    bool        // The domain is burned. This process ends at the next Due, when the others know it too.
}

// Boot returns the bootstrap of the domain that this process is making, or nil.
func (m *Machine) Boot() *raft.Bootstrap {
	if f := m.state.founding; f != nil {
		return f.boot
	}
	return nil
}

// PriorLeases returns what this process knows of earlier leases. It is zero unless the process is making a domain.
func (m *Machine) PriorLeases() peer.PriorLeases {
	if f := m.state.founding; f != nil {
		return f.prior
	}
	return peer.PriorLeases{}
}

// becomeFounding makes this process a first node of the domain of its route.
func (m *Machine) becomeFounding() {
	r, c := &m.Route, m.Route.Bootstrap
	cfg := raft.BootstrapConfig{
		Initial: raft.InitialConfig{
			Domain: r.Domain, TokenBase: c.TokenBase, NotAfterMillis: c.NotAfterMillis, Credential: r.Credential,
		},
		AfterLoss: c.AfterLoss, Vacant: recovery.SeatSet(c.VacantSeats).Seats(),
		Self: raft.MemberInfo{Member: m.Self, Seat: r.Seat, PeerAddr: r.PeerAddr, ClientAddr: m.cfg.ClientAddr},
	}
	if k := r.Marker; k != nil { // The marker is of another domain.
		cfg.OtherDomain, cfg.TokenMark = true, k.TokenMark
	}
	for _, s := range c.Seats {
		cfg.Initial.Members = append(cfg.Initial.Members, raft.MemberInfo{
			Member: raft.Member{NodeID: raft.NodeID(s.Seat)}, Seat: raft.Seat(s.Seat), PeerAddr: s.PeerAddr,
		})
	}
	m.become(Founding)
	m.state.founding = &founding{boot: raft.NewBootstrap(cfg), prior: r.priorLeases()}
}

func (m *Machine) startFounding(Started) {
	m.state.founding.beganAt = m.view.Now.Mono
	m.do(Connect{m.Route.LookAt})
	m.dueIn(0)
	if m.Route.Succeeds() && m.Route.Bootstrap.Marked {
		m.do(Write{}) // This promises nothing. It shows how slow the disk is, and so how long the attempt may take.
	}
}

// foundingDue does what can be done now for the new domain.
func (m *Machine) foundingDue(Due) {
	f := m.state.founding
	m.dueIn(repeatPause)
	if m.state.writing { // The disk may hang.
		if m.Route.IsHandedOver() && m.isTooLate(m.view) {
			m.neverOpened(nil)
		}
		return
	}
	proposed := f.boot.Propose()
	if proposed != nil && m.accept(proposed) {
		return
	}
	m.do(Tell{proposed, f.boot.Known()})
	if start, ok := f.boot.Start(); ok {
		m.startRaft(Opening, start)
		m.state.founding = f
		m.dueIn(repeatPause)
		return
	}
	// After the credential's end, the nodes end one after the other.
	if f.missing == nil || m.view.Now.Wall <= m.Route.CredentialEnd {
		f.missing = f.boot.Missing()
	}
	awaited, connected := m.awaitedSeats()
	m.waiting = engine.NotReady{
		Code: nodestatus.NotReadyBootstrap, Why: m.Route.bootstrapWait(awaited, connected),
	}
	m.do(StillWaiting{})
	m.suspectCopy()
	if m.isTooLate(m.view) {
		m.neverOpened(f.missing)
	}
}

// awaitedSeats returns the seats for which this founding waits, and whether those have connected. If so, their next
// step is a write.
func (m *Machine) awaitedSeats() (seats []raft.Seat, connected bool) {
	f := m.state.founding
	seats = f.boot.Missing()
	if f.accepting == nil && slices.Contains(seats, m.Route.Seat) {
		return seats[:1], true // The lowest seat has not proposed yet.
	}
	return seats, f.accepting != nil
}

func (m *Machine) proposed(e Proposed) { m.accept(e.Initial) }

// accept begins to accept c, unless that is not what this process was told, or it has accepted another. The marker is
// on the disk before anybody is told.
func (m *Machine) accept(c *raft.InitialConfig) bool {
	f := m.state.founding
	if f.accepting != nil || !f.boot.Check(c) {
		return false
	}
	f.accepting = c
	m.write(m.Marker.Enter(m.firstMarker()))
	return true
}

// firstMarker returns the marker of a first node, with what it keeps of the marker before.
func (m *Machine) firstMarker() *restart.Marker {
	r, c := &m.Route, m.Route.Bootstrap
	fresh, before := m.newMarker(), m.Marker
	if before != nil {
		fresh.Succession = before.Succeed(recovery.RosterOf(c))
	}
	fresh.NoteToken(c.TokenBase) // There may be no pause in which to write the mark.
	fresh.MaxLeaseMillis = c.MaxLeaseMillis
	fresh.LongestLeaseMillis = r.knownLongestLease()
	return fresh
}

func (m *Machine) acceptanceWritten(Written) {
	f := m.state.founding
	f.boot.Accept(f.accepting)
	m.foundingDue(Due{})
}

// openingDue repeats what others may have missed, and ends a node whose domain never opened.
func (m *Machine) openingDue(Due) {
	f := m.state.founding
	m.dueIn(repeatPause)
	switch {
	case f.burned:
		m.neverOpened(nil)
	case m.view.Burned:
		f.burned = true
	case m.view.Open:
		m.become(Member)
	default:
		m.do(Tell{f.boot.Propose(), f.boot.Known()})
		m.suspectCopy()
		if m.isTooLate(m.view) && !m.view.BootstrapHeld {
			m.neverOpened(nil)
		}
	}
}

// connected has the acceptances repeated on a new connection. That is needed in Opening too: the start of Raft has
// closed the earlier connections, and the last acceptance may have been lost with them.
func (m *Machine) connected(Connected) {
	if !m.state.founding.burned {
		m.dueIn(0)
	}
}

func (m *Machine) peerShown(e PeerShown) {
	m.state.founding.boot.PeerShown(e.Info)
	m.wake()
}

func (m *Machine) peerGone(e PeerGone) { m.state.founding.boot.PeerGone(e.Member) }

// accepted records an acceptance. One that is known already is not told again, or the nodes would keep each other busy.
func (m *Machine) accepted(e Accepted) {
	if m.state.founding.boot.Record(e.Acceptance) {
		m.wake()
	}
}

// wake has the next step towards Raft taken at once.
func (m *Machine) wake() {
	if m.isIn(Founding) {
		m.dueIn(0)
	}
}

// peerRestarted notes that a first node has restarted. Its earlier process was named in the making of the domain.
// Unless that opens at once it never will, and nobody should have to wait for the credential's end to hear of it.
func (m *Machine) peerRestarted(e PeerRestarted) {
	if f := m.state.founding; !m.view.Open && f.restarted != e.Seat {
		f.restarted = e.Seat
		m.log(slog.LevelWarn, m.restartedText(), "seat", e.Seat)
	}
}

// isTooLate reports whether a domain that is not open by now never will be.
func (m *Machine) isTooLate(v View) bool {
	if m.Route.IsHandedOver() {
		return v.Now.Mono > m.state.founding.beganAt+int64(recovery.OpeningLimit)
	}
	return v.Now.Wall > m.Route.CredentialEnd+burnGrace.Milliseconds()
}

// neverOpened is the end of a process whose domain did not open in time.
func (m *Machine) neverOpened(missing []raft.Seat) {
	why := "the new cluster did not form before its credential expired"
	if len(missing) > 0 {
		why += ": " + seatsText(missing) + " did not take part"
	}
	if m.Route.Succeeds() {
		m.restart(why)
	} else {
		m.exclude(why)
	}
}
