package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"

	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/internal/join"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/wire"
)

// followControl does what a Control entry means for this process: it changes whom it talks to, what its marker says, and may end it.
func (m *Node) followControl(now lock.Time, c *raft.Committed) {
	m.logReplacement(c.Control, &c.Outcome)
	m.noteRetired(c)
	m.noteRoster(c.Control)
	if c.Control.Kind == raft.ControlMaxLease {
		m.engine.Log.Info("the longest lease is raised", "longest_lease_ms", m.leaseLimit())
	}
	m.followRegistry()
	if c.Outcome.Retired == m.Self {
		m.handle(join.Retired{Voter: refusalOf(m.registry(), m.Self, raft.RefuseRetired).Voter})
	} else if !c.Outcome.Retired.IsZero() {
		m.dropRetired(now, c.Outcome.Retired)
	}
}

// followSnapshot follows a snapshot, which brings another registry. The entries that retired members were not applied here one by one.
func (m *Node) followSnapshot(now lock.Time) {
	m.followRegistry()
	for _, gone := range m.registry().Retired {
		m.dropRetired(now, gone.Member)
	}
}

// dropRetired tells a member that it is retired, and hears it no longer.
func (m *Node) dropRetired(now lock.Time, gone raft.Member) {
	m.Link.Drop(now, gone, refusalOf(m.registry(), gone, raft.RefuseRetired))
	delete(m.shown, gone)
}

// followRegistry connects to the members, and has the marker say what the next process needs of the registry: whether the domain is open,
// where the members are, and which process was last this seat's voter.
func (m *Node) followRegistry() {
	m.registryChanges++
	m.connectToMembers()
	m.watchLeader(m.engine.Now.Mono) // The leader counts once the domain is open, and clients must be let in then.
	registry, k := m.registry(), m.join.Marker
	var others []string
	for _, info := range registry.Members {
		if info.Member != m.Self {
			others = append(others, info.PeerAddr)
		}
	}
	before := restart.EncodeMarker(k)
	k.Opened = k.Opened || registry.Open
	m.followRoster()
	if peers := restart.MergeAddresses(others); len(peers) > 0 {
		k.Peers = peers
	}
	if v := registry.Voter(m.Plan.Seat); v != nil && k.Has(v.Member.Incarnation) {
		k.Voter = v.Member.Incarnation
	}
	m.writes.Wanted = m.writes.Wanted || !bytes.Equal(before, restart.EncodeMarker(k))
}

// trace turns the steps of the core that an operator wants to know of into log lines.
func (m *Node) trace(e *raft.Event) {
	if m.Watch != nil {
		m.Watch(e)
	}
	log := m.engine.Log
	switch e.Kind {
	case raft.EventRoleChanged:
		m.noteRole(e)
	case raft.EventQuorumLost:
		m.told.leading = false
		m.engine.Note(engine.EventStepDown, slog.LevelWarn,
			"the majority is out of reach: this node stops leading; "+wire.SeeStatus, "term", e.Term)
	case raft.EventConfiguration:
		log.Info("configuration in force", "index", e.Index, "voters", len(e.Configuration.Voters), "joint", e.Configuration.Joint())
	case raft.EventSnapshotStarted:
		m.snapshots.sent++
		log.Info("a snapshot is sent to another node", eventAttrs("to", e, "index", e.Index)...)
	case raft.EventSnapshotEnded:
		log.Info("the sending of a snapshot has ended", eventAttrs("to", e, "index", e.Index)...)
	case raft.EventSnapshotInstalled:
		m.snapshots.taken++
		log.Info("a snapshot from the leader was installed", "index", e.Index)
	case raft.EventTransferStarted:
		log.Info("leadership transfer", eventAttrs("to", e)...)
	case raft.EventTransferEnded:
		log.Info("leadership transfer ended", eventAttrs("to", e)...)
	case raft.EventImpossible:
		log.Error("a message that the rules exclude was ignored: please report this", "what", e.Detail, "from", e.Peer.String())
	}
}

// logReplacement logs a step of a replacement, which each member does as it applies the entry. That it is over shows in the configuration.
func (m *Node) logReplacement(c *raft.Control, o *raft.Outcome) {
	message, newcomer, cause := "", o.Member, ""
	switch c.Kind {
	case raft.ControlPrepare:
		message, cause = "a replacement is prepared", "ticketing cluster replace"
	case raft.ControlAdmit:
		message, cause = "the newcomer of a replacement is admitted", "an empty node takes the seat"
	case raft.ControlRejoin:
		if m.registry().IsRestart() {
			m.engine.Log.Info(fmt.Sprintf("seat %d restarted, and catches up", o.Seat),
				"node_id", newcomer.NodeID, "peer", o.PeerAddr)
			return
		}
		message, cause = "the newcomer of a replacement is admitted", "a rejoin after a restart"
	case raft.ControlAbort:
		message, newcomer, cause = "a replacement is given up", o.Retired, abortText(c)
	default:
		return
	}
	attrs := []any{"seat", o.Seat, "node_id", newcomer.NodeID, "peer", o.PeerAddr, "cause", cause}
	if m.told.leading && o.Reason == 0 && (c.Kind == raft.ControlAdmit || c.Kind == raft.ControlRejoin) {
		m.engine.Note(engine.EventMemberCame, slog.LevelInfo, message, attrs...)
	} else {
		m.engine.Log.Info(message, attrs...)
	}
}

func abortText(c *raft.Control) string {
	text := map[raft.AbortCause]string{
		raft.AbortOperator: "ticketing cluster abort",
		raft.AbortExpired:  "the new node has not come in time",
		raft.AbortSilent:   "the newcomer was silent for 60 s, or for 5 s while another node waited for its seat",
		raft.AbortSlow:     "the newcomer did not catch up in 10 min",
		raft.AbortReturn:   fmt.Sprintf("the new node had not started, and the node of seat %d wants to rejoin", c.Seat),
	}[c.Cause]
	return cmp.Or(text, fmt.Sprintf("cause %d", c.Cause))
}

// eventAttrs adds who else an event is about, as role, and its detail, as far as there are any.
func eventAttrs(role string, e *raft.Event, attrs ...any) []any {
	if !e.Peer.IsZero() {
		attrs = append(attrs, role, e.Peer.String())
	}
	if e.Detail != "" {
		attrs = append(attrs, "detail", e.Detail)
	}
	return attrs
}
