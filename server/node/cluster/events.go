package cluster

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/node/engine"
)

// told is what the events of a node have said last, so that only changes become events.
type told struct {
	leading  bool
	role     raft.Role     // role is the one that was logged last.
	term     uint64        // whose leader was named
	silent   []raft.Member // that do not answer this leader
	markerAt int64         // mono ns at which to repeat that the marker cannot be written; 0: it can
	slowDisk bool          // A process warns of that once.
}

// markerReminder is how often that is repeated, in ns.
const markerReminder = int64(10 * time.Minute)

// noteRole logs a change of role. A step-down is an event, and so is the outcome of an election.
func (m *Node) noteRole(e *raft.Event) {
	if e.Role == raft.RolePreCandidate && m.told.role == e.Role {
		return // A node without a majority tries again after each election timeout.
	}
	m.told.role = e.Role
	if m.told.leading {
		m.engine.Note(engine.EventStepDown, slog.LevelInfo, "this node has stepped down: it does not lead any more", "term", e.Term)
	}
	m.told.leading, m.told.silent = e.Role == raft.RoleLeader, nil
	attrs := eventAttrs("leader", e, "role", e.Role.String(), "term", e.Term)
	if e.Peer.IsZero() || e.Term == m.told.term {
		m.engine.Log.Info("role changed", attrs...)
		return
	}
	m.told.term = e.Term
	if leader := m.registry().Member(e.Peer); leader != nil {
		attrs = append(attrs, "leader_seat", leader.Seat)
	}
	m.engine.Note(engine.EventElection, slog.LevelInfo, "a leader was elected", attrs...)
}

// noteRoster says that the domain has got its roster, and that it has opened as the successor of a lost one.
func (m *Node) noteRoster(c *raft.Control) {
	switch registry := m.registry(); {
	case c.Kind == raft.ControlRoster && c.Roster.Marked:
		m.engine.Log.Info("a majority of the nodes is enough to refound the cluster, and it refuses older versions")
	case c.Kind == raft.ControlRoster:
		m.engine.Log.Info("all nodes speak peer protocol 3: the cluster can be refounded, and refuses older versions")
	case c.Kind == raft.ControlServiceOpen && registry.RefoundedMillis != 0:
		m.engine.Note(engine.EventRefounded, slog.LevelWarn,
			"the cluster was lost, and is refounded: its locks are gone", "pause", time.Duration(pauseOf(registry)))
	}
}

// noteRetired has the leader note it if a Control entry ends a membership. The old process of a node that is back after
// a restart is no news.
func (m *Node) noteRetired(c *raft.Committed) {
	if o := &c.Outcome; o.Restarted {
		text, attrs := fmt.Sprintf("seat %d restarted, and is back", o.Seat), []any{"node_id", o.Member.NodeID}
		if m.told.leading {
			m.engine.Note(engine.EventMemberCame, slog.LevelInfo, text, attrs...)
		} else {
			m.engine.Log.Info(text, attrs...)
		}
		return
	}
	if gone := c.Outcome.Retired; m.told.leading && !gone.IsZero() {
		m.engine.Note(engine.EventMemberWent, slog.LevelInfo, "a member is retired for good", "seat", m.registry().RetiredSeat(gone), "node_id", gone.NodeID)
	}
}

// noteSilence has the leader note who has stopped answering, and who answers again.
func (m *Node) noteSilence() {
	if !m.told.leading {
		return
	}
	before := m.told.silent
	m.told.silent = nil
	for _, p := range m.replica.raft.Status().Peers {
		silent, info := int64(p.HeardTicks)*int64(raftTick) >= m.replica.electionPatience, m.registry().Member(p.Member)
		if silent {
			m.told.silent = append(m.told.silent, p.Member)
		}
		if info == nil || silent == slices.Contains(before, p.Member) {
			continue
		}
		attrs := []any{"seat", info.Seat, "node_id", p.Member.NodeID, "peer", info.PeerAddr}
		if silent {
			m.engine.Note(engine.EventMemberWent, slog.LevelWarn, "a member does not answer the leader: it is down, or cut off", attrs...)
		} else {
			m.engine.Note(engine.EventMemberCame, slog.LevelInfo, "a member answers the leader again", attrs...)
		}
	}
}
