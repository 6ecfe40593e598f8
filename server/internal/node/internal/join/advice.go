package join

import (
	"fmt"
	"strings"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

// Waiting says why the process is not ready, as far as its way in is the reason. The code is "" if it is not.
func (m *Machine) Waiting(v View) engine.NotReady {
	switch {
	case m.FirstNodeRestarted() && !v.Open:
		text := fmt.Sprintf("seat %d: %s", m.state.founding.restarted, m.restartedText())
		return engine.NotReady{Code: nodestatus.NotReadyBootstrap, Why: text}
	case m.wasInRaft && v.Running:
		return engine.NotReady{}
	case m.isIn(Rejoining) && m.isCopy(v):
		return engine.NotReady{Code: nodestatus.NotReadyJoining, Why: m.copyText()}
	}
	return m.waiting
}

// FirstNodeRestarted reports whether this process makes a domain, one of whose first nodes has restarted.
func (m *Machine) FirstNodeRestarted() bool { return m.isIn(first) && m.state.founding.restarted != 0 }

// AwaitsNewCluster reports whether this process has a credential of `ticketing cluster bootstrap`, whose cluster may
// still open. Its marker may still be that of the cluster before.
func (m *Machine) AwaitsNewCluster(v View) bool {
	return m.isIn(first) && m.Route.IsHandedOver() && !v.Open && !m.isTooLate(v)
}

// BootstrapAdvice says how the cluster gets to open. It is for a process that awaits a new cluster.
func (m *Machine) BootstrapAdvice() string {
	if m.FirstNodeRestarted() {
		return m.restartedText()
	}
	return wire.SeeStatus
}

// occasion is what operators call the making of the route's domain.
func (r *Route) occasion() string {
	if r.Succeeds() {
		return "refounding"
	}
	return "bootstrap"
}

// bootstrapWait says whom a new domain waits for, and whether those have connected.
func (r *Route) bootstrapWait(missing []raft.Seat, connected bool) string {
	verb := "do"
	if len(missing) == 1 {
		verb = "does"
	}
	text := fmt.Sprintf("waiting for the nodes of the %s: %s %s not take part yet",
		r.occasion(), seatsText(missing), verb)
	if connected {
		text += ", perhaps because of a slow disk"
	}
	return text
}

// seatsText is "seat 3" or "seats 1, 3".
func seatsText(seats []raft.Seat) string {
	text := strings.Trim(strings.ReplaceAll(fmt.Sprint(seats), " ", ", "), "[]")
	if len(seats) == 1 {
		return "seat " + text
	}
	return "seats " + text
}

func (m *Machine) restartedText() string {
	const text = "a node was restarted before the new cluster had formed: if it does not form, start again with "
	switch {
	case m.Route.Succeeds() && m.Route.Bootstrap.Marked && m.cfg.Automatic:
		return "a node was restarted before the new cluster had formed: the nodes try again by themselves"
	case m.Route.Succeeds():
		return text + "`ticketing cluster refound`"
	case m.Route.Bootstrap.HandOver.Overrides:
		return text + "`ticketing cluster bootstrap --after-loss`"
	}
	return text + "`ticketing cluster bootstrap`"
}

// FormatMillis shows a time in Unix ms to an operator.
func FormatMillis(unixMillis int64) string {
	return time.UnixMilli(unixMillis).UTC().Format(time.RFC3339)
}
