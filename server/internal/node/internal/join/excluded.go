package join

import (
	"fmt"
	"log/slog"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/recovery"
)

// errGivenUp ends a learner that was given up. Its seat's voter is an earlier process of its own, so the next process
// can ask again.
var errGivenUp = fmt.Errorf("%w: it was given up before it became a voter", recovery.ErrRestartAsNew)

// errLatecomer ends a process that is still in the Raft of a lost domain. The next one joins the successor.
var errLatecomer = fmt.Errorf("the cluster was refounded without this node: %w", recovery.ErrRestartAsNew)

// restart ends this process, so that the next one can go on.
func (m *Machine) restart(why string) { m.end(fmt.Errorf("%s: %w", why, recovery.ErrRestartAsNew)) }

// exclude is called when this process has no place in its domain. It becomes an empty one that keeps its marker. If it
// has been in a Raft, it ends instead, and the next process finds out the same.
func (m *Machine) exclude(why string) {
	if m.wasInRaft {
		m.restart(why)
		return
	}
	const text = "this node has no place in a cluster, and waits for one"
	m.do(Log{Level: slog.LevelWarn, Message: text, Attrs: []any{"why", why}, Readiness: true})
	m.renewSelf()
	m.setRoute(EmptyRoute(m.cfg.Seat, m.cfg.Peers))
	m.becomeSeeking(m.vacancy.backOff)
	m.do(Rerouted{})
	m.do(Connect{})
}

// surveyed finds out whether the cluster has gone on without this node. The others may be in another domain, and then
// they refuse this node without saying why.
func (m *Machine) surveyed(e Surveyed) {
	own := m.Report(m.view)
	if m.isIn(Seeking) && m.Marker != nil {
		own.Domain = m.Marker.Domain
	}
	switch successor := e.Survey.SuccessorFor(own); {
	case m.AwaitsNewCluster(m.view):
	case successor != nil && m.wasInRaft:
		m.end(errLatecomer)
	case successor != nil && m.isIn(Seeking|Rejoining|Founding) && !m.state.writing:
		m.becomeLatecomer(successor)
	case successor != nil || m.Route.Path == Empty:
	case m.isIn(Rejoining) && e.Survey.LeadsElsewhere(m.Route.Domain):
		m.exclude("the other seats have a cluster that this state directory does not know")
	case m.isIn(Member) && e.Survey.HasSeatElsewhere(own):
		m.exclude("the cluster was refounded before this node had taken its seat")
	case e.Survey.Replaced(own):
		m.retire(fmt.Sprintf("another machine has taken over seat %d", m.Route.Seat))
	}
}

// refused ends the process after two of the refusals, and after one more while it founds a domain.
func (m *Machine) refused(e Refused) {
	reason, seat := e.Why.Reason, m.Route.Seat
	seatUsed := reason == raft.RefuseRetired || reason == raft.RefuseOtherIncarnation && m.isIn(Founding)
	switch {
	case reason == raft.RefuseRetired && !e.Why.Voter.IsZero():
		m.retired(Retired{e.Why.Voter})
	case seatUsed && m.isIn(Founding) && m.Route.Succeeds():
		m.peerRestarted(PeerRestarted{seat}) // It stays, for the next attempt to refound the cluster.
	case seatUsed:
		m.exclude(fmt.Sprintf("another process has already used seat %d in this cluster", seat))
	case reason == raft.RefuseRegressed:
		m.end(fmt.Errorf("%w: member %v has seen it in a later term, so its memory was restored or copied, which is "+
			"forbidden", recovery.ErrRestartAsNew, e.By))
	}
}

// retired ends the membership of a node whose seat has another voter.
func (m *Machine) retired(e Retired) {
	if m.Marker != nil && m.Marker.Has(e.Voter.Incarnation) {
		m.end(errGivenUp)
		return
	}
	m.retire(fmt.Sprintf("member %v has taken over seat %d", e.Voter, m.Route.Seat))
}

func (m *Machine) retire(cause string) { m.exclude("this node is retired: " + cause) }
