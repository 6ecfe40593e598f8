package cluster

// The note that a machine is being replaced. The leader has it on its own disk before it appends the joint entry. With
// a marked roster, a majority of the roster's homes has it. Then every set of founders of an outdated roster includes
// a home that refuses that roster.

import (
	"slices"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/wire"
)

const (
	// noteAskEvery is how soon a leader asks a voter again whose disk did not have the note yet, in ns.
	noteAskEvery = int64(20 * time.Millisecond)
	// notePatience is how long the handshake for that question may take.
	notePatience = 2 * time.Second
)

// noteRound is what a leader knows of the other voters' notes for one replacement. An acknowledgement outlives its
// process, because the note is on the disk.
type noteRound struct {
	newcomer raft.Member
	noted    []raft.Member // These voters have acknowledged.
	asking   []raft.Member // The answers of these voters are awaited.
	askAt    int64         // Nobody is asked again before this time, in monotonic ns.
}

// Changing implements raft.RosterKeeper.
func (k *rosterKeeper) Changing(newcomer raft.NodeID) (onDisk bool, err error) {
	m := k.node
	onDisk = k.note(newcomer)
	if m.registry().Roster.Marked {
		onDisk = k.othersHaveNoted() && onDisk
	}
	return onDisk, m.writes.Failure
}

// note has this node's disk say that newcomer may take a seat, and reports whether both slots do.
func (k *rosterKeeper) note(newcomer raft.NodeID) bool {
	m := k.node
	if m.join.Marker.Changing != newcomer {
		m.join.Marker.Changing = newcomer
		m.writes.Wanted = true
	}
	return m.slots.haveNote(m.join.Marker)
}

// othersHaveNoted asks the other voters to note the replacement under way, and reports whether those that have are a
// majority together with this leader. The newcomer does not count, because it is not in the present roster.
func (k *rosterKeeper) othersHaveNoted() bool {
	m, registry := k.node, k.node.registry()
	if newcomer := registry.Replacement.Newcomer; k.round == nil || k.round.newcomer != newcomer {
		k.round = &noteRound{newcomer: newcomer}
	}
	round, now := k.round, m.engine.Now
	for _, info := range registry.Members {
		voter := info.Member
		known := voter == m.Self || slices.Contains(round.noted, voter) || slices.Contains(round.asking, voter)
		if info.Learner || known || now.Mono < round.askAt {
			continue
		}
		round.asking = append(round.asking, voter)
		request := &wire.ControlRequest{Kind: wire.ControlNote, Self: peer.PairOf(round.newcomer)}
		m.Link.Query(now, info.PeerAddr, request, notePatience, func(now lock.Time, r *wire.ControlReply, err error) {
			round.asking = slices.DeleteFunc(round.asking, func(other raft.Member) bool { return other == voter })
			round.askAt = now.Mono + noteAskEvery
			if err == nil && r.Code == wire.ControlDone && peer.MemberOf(r.Member) == voter {
				round.noted = append(round.noted, voter)
			}
		})
	}
	return 2*(1+len(round.noted)) > len(registry.Roster.Seats)
}

// noteReply answers a leader that asks this node to note a replacement. The node notes only the one that its own
// applied registry has under way, so an older request never overwrites a note.
func (m *Node) noteReply(newcomer raft.Member) *wire.ControlReply {
	under := m.registry().Replacement
	switch {
	case m.isEnding() || under == nil || under.Newcomer != newcomer:
		return m.reply(wire.ControlUnavailable, "it knows of no such replacement")
	case !m.keeper.note(newcomer.NodeID):
		return m.reply(wire.ControlUnavailable, "it is writing its state file")
	}
	reply := m.reply(wire.ControlDone, "")
	reply.Member = peer.PairOf(m.Self)
	return reply
}
