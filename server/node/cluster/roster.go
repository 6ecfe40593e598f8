package cluster

import (
	"maps"
	"slices"

	"ticketing.internal/raft"
	"ticketing.internal/server/node/internal/entry"
	"ticketing.internal/server/node/peer"
	"ticketing.internal/wire"
)

// rosterKeeper is a node's part in keeping the roster: it knows which members can decode one, and has the disk say
// when the roster may change. It implements raft.RosterKeeper.
type rosterKeeper struct {
	node *Node

	capable map[raft.Member]peer.PriorLeases // who speaks a protocol with rosters, and what it has said

	writing raft.NodeID // Changing, as the write under way has it
	copies  int         // slots of the state file that have the marker's Changing
}

// stateSlots is how many slots the state file has. They are written in turn.
const stateSlots = 2

// olderVersionText is what a node hears that comes with an older program than its cluster allows.
const olderVersionText = "this cluster needs peer protocol 3: start this node with the version that the others run"

// noteVersion remembers what a handshake has shown, for as long as the domain has no roster.
func (k *rosterKeeper) noteVersion(in *peer.Introduction) {
	registry := k.node.registry()
	if in.Version < wire.PeerVersionRoster || in.Role != wire.PeerRolePeer || !registry.Roster.IsZero() {
		return
	}
	if len(k.capable) >= mostShown {
		maps.DeleteFunc(k.capable, func(m raft.Member, _ peer.PriorLeases) bool { return registry.Member(m) == nil })
	}
	k.capable[in.Sender] = in.Prior
}

// isTooOld reports whether a process that speaks that version must stay out. As a leader it would replace a machine
// without noting that on its disk, and grant leases above the domain's limit.
func (m *Node) isTooOld(version uint16) bool {
	return version < wire.PeerVersionRoster && (!m.registry().Roster.IsZero() || m.entry.Route.RequiresRoster())
}

// Leases implements raft.RosterKeeper.
func (k *rosterKeeper) Leases(voters []raft.MemberInfo) (leases raft.Leases, ok bool) {
	m := k.node
	for i := range voters {
		if _, known := k.capable[voters[i].Member]; !known && voters[i].Member != m.Self {
			return leases, false
		}
	}
	if m.Plan.Mode != Bootstrap || m.entry.Marker.Opened { // it has opened without a roster, and so with the full pause
		return raft.Leases{PriorMillis: wire.MaxLeaseMillis, PauseMillis: wire.MaxLeaseMillis}, true
	}
	var absences []uint32
	for _, voter := range voters {
		prior := k.capable[voter.Member]
		if voter.Member == m.Self {
			prior = m.entry.PriorLeases()
		}
		if prior.LongestMillis != 0 || !m.entry.Route.Succeeds() {
			leases.PriorMillis = max(leases.PriorMillis, entry.OrLongest(prior.LongestMillis))
		}
		absences = append(absences, prior.AbsentMillis)
	}
	leases.PriorMillis = entry.OrLongest(leases.PriorMillis)
	// A grant needs a majority, and a majority was absent for the median at least. Clocks may differ by 1 %.
	slices.Sort(absences)
	served := uint32(uint64(absences[len(absences)/2]) * 99 / 100)
	leases.PauseMillis = leases.PriorMillis - min(served, leases.PriorMillis)
	leases.MaxMillis = m.Plan.Bootstrap.MaxLeaseMillis
	return leases, true
}

// Changing implements raft.RosterKeeper. Both slots must say it, because a damaged slot lets the other one count.
func (k *rosterKeeper) Changing(newcomer raft.NodeID) (onDisk bool, err error) {
	m := k.node
	if m.entry.Marker.Changing != newcomer {
		m.entry.Marker.Changing, k.copies = newcomer, 0
		m.writes.Wanted = true
	}
	return k.copies >= stateSlots, m.writes.Failure
}

// noteWritten counts a write that has succeeded.
func (k *rosterKeeper) noteWritten() {
	m := k.node
	if k.writing != 0 && k.writing == m.entry.Marker.Changing {
		k.copies++
		m.writes.Wanted = m.writes.Wanted || k.copies < stateSlots
	}
}

// followRoster gives the lock manager the domain's longest lease. It has the marker name the roster, and the longest
// lease that may run. It reports whether the latter has changed.
func (m *Node) followRoster() (changed bool) {
	registry, k := m.registry(), m.entry.Marker
	if registry.Roster.IsZero() {
		return false
	}
	m.engine.Manager.SetLongestLease(registry.Leases.MaxMillis)
	if !registry.Open {
		return false
	}
	k.FollowRoster(registry, m.Self)
	before := k.LongestLeaseMillis
	k.LongestLeaseMillis = entry.OrLongest(registry.Leases.MaxMillis)
	if m.engine.Now.Mono < m.replica.pauseEnd {
		k.LongestLeaseMillis = max(k.LongestLeaseMillis, entry.OrLongest(registry.Leases.PriorMillis))
	}
	return k.LongestLeaseMillis != before
}
