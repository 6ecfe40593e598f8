package cluster

import (
	"fmt"

	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

// entryVersion returns the first peer protocol whose nodes decode Control entries of that kind, or 0 if there is none.
func entryVersion(kind raft.ControlKind) uint16 {
	switch kind {
	case raft.ControlBootstrap, raft.ControlServiceOpen, raft.ControlPrepare, raft.ControlAdmit, raft.ControlRejoin,
		raft.ControlJoint, raft.ControlFinal, raft.ControlAbort, raft.ControlBurn:
		return wire.PeerVersionLowest
	case raft.ControlRoster: // Raft appends this entry by itself, after it has asked rosterKeeper.
		return wire.PeerVersionRoster
	case raft.ControlMaxLease:
		return wire.PeerVersionMaxLease
	}
	return 0
}

// checkVersions returns an error unless every member is known to decode entries of that kind. A member that cannot
// decode an entry exits. versionOf returns the peer protocol of a member, or 0 if the member is not connected.
func (m *Node) checkVersions(kind raft.ControlKind, versionOf func(raft.Member) uint16) error {
	needed := entryVersion(kind)
	switch {
	case needed == 0:
		return raft.ReasonMalformed
	case needed == wire.PeerVersionLowest:
		return nil
	case !m.leads():
		return raft.ErrNotLeader // Only the leader's connections count, so the asker is sent there.
	}
	for _, info := range m.registry().Members {
		if info.Member == m.Self {
			continue
		}
		switch version := versionOf(info.Member); {
		case version == 0:
			return fmt.Errorf("%s is not connected, and this change needs every node: see `ticketing cluster status`",
				m.seatText(info.Member))
		case version < needed:
			return fmt.Errorf("%s speaks peer protocol %d, and this change needs %d: upgrade that node",
				m.seatText(info.Member), version, needed)
		}
	}
	return nil
}
