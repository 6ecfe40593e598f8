package join

// How a running process takes the credential of a new domain. The side that makes the offer is in package recovery.

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/server/internal/recovery"
	"ticketing.internal/wire"
)

// leaveDelay is how long a process stays after it has agreed to end, so that its answer gets out.
const leaveDelay = 100 * time.Millisecond

var (
	// errRefounding ends a process that has taken the credential of a successor.
	errRefounding = fmt.Errorf("the cluster is being refounded: %w", recovery.ErrRestartAsNew)
	// errMakesWay ends a process that `ticketing cluster bootstrap` has asked to restart.
	errMakesWay = fmt.Errorf("a new cluster is being started: %w", recovery.ErrRestartAsNew)
)

// leaving is the state of a process that ends, so that the next one can take part in another domain.
type leaving struct {
	why   error
	asker any // asker is answered when the marker is on the disk.
}

// bootstrapOffered makes this process a first node of the domain of `ticketing cluster bootstrap`. The credential is
// not stored: it names this process, and no other could use it.
func (m *Machine) bootstrapOffered(e BootstrapOffered) {
	c, id, err := auth.ParseBootstrap(m.cfg.Secrets, e.Request.Credential)
	if err != nil {
		m.do(Reply{e.Asker, "cannot read the credential: " + err.Error()})
		return
	}
	if why := m.Report(m.view).BootstrapRefusal(c); why != "" {
		m.do(Reply{e.Asker, why})
		return
	}
	if m.state.writing { // It may have been admitted to its old domain a moment ago.
		m.do(Reply{e.Asker, "is writing its state file"})
		return
	}
	seat := raft.Seat(1 + slices.Index(c.HandOver.Incarnations, [16]byte(m.Self.Incarnation)))
	m.log(slog.LevelInfo, "this node takes part in starting a new cluster", "domain", fmt.Sprintf("%x", c.Domain))
	m.setRoute(BootstrapRoute(c, raft.CredentialID(id), seat))
	m.becomeFounding()
	m.do(Rerouted{})
	m.startFounding(Started{})
	m.do(Reply{Asker: e.Asker})
}

// restartAsked ends this process, so that the next one can take a credential. The credential of a successor is dropped
// first, or the next process would take that one again.
func (m *Machine) restartAsked(e RestartAsked) {
	switch {
	case e.Request.Self.Incarnation != m.Self.Incarnation:
		m.do(Reply{e.Asker, "has restarted since it was asked"})
	case m.view.HearsLeader && e.Request.Kind != wire.ControlStartOver:
		m.do(Reply{e.Asker, "knows a leader"})
	case m.IsEnding(m.view):
		m.do(Reply{Asker: e.Asker})
	default:
		m.log(slog.LevelWarn, "a new cluster is being started: this process ends, and the next one takes part")
		m.become(Leaving)
		m.state.leaving = &leaving{why: errMakesWay, asker: e.Asker}
		if m.Marker == nil || m.Marker.Successor == "" {
			m.promiseWritten(Written{})
			return
		}
		m.Marker.DropSuccessor()
		m.write(m.Marker)
	}
}

// successorOffered takes the credential of a successor. It is on the disk before the answer, and then this process
// ends. The next one takes part in the bootstrap.
func (m *Machine) successorOffered(e SuccessorOffered) {
	c, _, err := auth.ParseBootstrap(m.cfg.Secrets, e.Request.Credential)
	if err != nil {
		m.do(Reply{e.Asker, "cannot read the credential: " + err.Error()})
		return
	}
	if why := m.refusalToFound(e, c); why != "" {
		m.do(Reply{e.Asker, why})
		return
	}
	k := m.Marker
	if !m.HasRoster() { // An existing roster stays for the next attempt, should this one fail.
		k.AdoptRoster(recovery.RosterOf(c), c.MaxLeaseMillis)
	}
	m.log(slog.LevelWarn, "the cluster is lost, and is being refounded: this process ends, and the next one takes part",
		"domain", fmt.Sprintf("%x", c.Domain))
	k.Successor, k.AbsentMillis = e.Request.Credential, 0
	if !m.wasInRaft {
		k.AbsentMillis = uint32(min((m.view.Now.Mono-m.startedAt)/int64(time.Millisecond), math.MaxUint32))
	}
	m.become(Leaving)
	m.state.leaving = &leaving{why: errRefounding, asker: e.Asker}
	m.write(k)
}

// refusalToFound says why this process does not take c, the credential in e. It is "" if it does.
func (m *Machine) refusalToFound(e SuccessorOffered, c *auth.BootstrapCredential) string {
	switch report := m.Report(m.view); {
	case e.Request.Self.Incarnation != m.Self.Incarnation:
		return "has restarted since it was asked"
	case report.HearsLeader:
		return "knows a leader"
	case report.Busy != "":
		return report.Busy
	case len(e.Request.Credential) > restart.MaxSuccessor:
		return "has no room for so long a credential"
	}
	return SuccessorRefusal(m.Marker, c, m.view.Now.Wall)
}

// SuccessorRefusal says why the directory with marker k, which may be nil, must not use c at nowMillis (Unix ms). It is
// "" if it may.
func SuccessorRefusal(k *restart.Marker, c *auth.BootstrapCredential, nowMillis int64) string {
	switch why := markerReport(k).Refusal(recovery.RosterOf(c)); {
	case why != "":
		return why
	case recovery.SeatSet(c.VacantSeats).Has(k.Seat):
		return "is no founder of that cluster"
	case !k.Roster.IsZero() && OrLongest(c.MaxLeaseMillis) < OrLongest(k.MaxLeaseMillis):
		return "knows of a higher longest lease: use the newest version of `ticketing`"
	case k.Domain == c.Domain || slices.Contains(k.Earlier, c.Domain):
		return "has already been in that cluster"
	case c.Expired(nowMillis) || c.Early(nowMillis):
		return fmt.Sprintf("finds the credential valid from %s to %s, and its clock says %s",
			FormatMillis(c.NotBeforeMillis), FormatMillis(c.NotAfterMillis), FormatMillis(nowMillis))
	}
	return ""
}

// promiseWritten answers an offer when the disk says what the next process is to do.
func (m *Machine) promiseWritten(Written) {
	m.do(Reply{Asker: m.state.leaving.asker})
	m.dueIn(leaveDelay)
}

func (m *Machine) leave(Due) { m.end(m.state.leaving.why) }
