package cluster

import (
	"fmt"
	"log/slog"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
)

// told is what the events of a node have said last, so that only changes become events.
type told struct {
	leading  bool
	role     raft.Role                  // role is the one that was logged last.
	term     uint64                     // whose leader was named
	silent   map[raft.Member]slog.Level // those that do not answer this leader, with the level of their last event
	markerAt int64                      // mono ns at which to repeat that the marker cannot be written; 0: it can
	slowDisk bool                       // A process warns of that once.
	longJoin bool                       // The process has looked whether its way to its seat takes long.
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
	m.engine.Note(engine.EventElection, slog.LevelInfo, "a cluster leader was elected", attrs...)
}

// noteRoster says that the domain has got its roster, and that it has opened as the successor of a lost one.
func (m *Node) noteRoster(c *raft.Control) {
	switch registry := m.registry(); {
	case c.Kind == raft.ControlRoster && c.Roster.Marked:
		m.engine.Log.Info("a majority of the nodes is enough to refound the cluster")
	case c.Kind == raft.ControlRoster:
		m.engine.Log.Info("the cluster can be refounded, if all of its nodes take part")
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

// noteSilence has the leader note who has stopped answering, and who answers again. A silence becomes a warning only
// when it has lasted for longer than a restart.
func (m *Node) noteSilence() {
	if !m.told.leading {
		return
	}
	before := m.told.silent
	m.told.silent = map[raft.Member]slog.Level{}
	for _, p := range m.replica.raft.Status().Peers {
		info := m.registry().Member(p.Member)
		if info == nil {
			continue
		}
		note := func(kind engine.EventKind, level slog.Level, message string) {
			m.engine.Note(kind, level, message, "seat", info.Seat, "node_id", p.Member.NodeID, "peer", info.PeerAddr)
		}
		toldAs, wasSilent := before[p.Member]
		silence := int64(p.HeardTicks) * int64(raftTick)
		if silence < m.replica.electionPatience {
			if wasSilent {
				note(engine.EventMemberCame, slog.LevelInfo, "a member answers the cluster leader again")
			}
			continue
		}
		level := slog.LevelInfo
		if silence >= advicePatience {
			level = slog.LevelWarn
		}
		m.told.silent[p.Member] = level
		if !wasSilent || level > toldAs {
			note(engine.EventMemberWent, level, "a member does not answer the cluster leader: it is down, or cut off")
		}
	}
}
