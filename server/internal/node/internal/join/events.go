package join

import (
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/recovery"
	"ticketing.internal/wire"
)

// View is what the rest of the node knows at the moment of an event or a question.
type View struct {
	Now         lock.Time
	Running     bool // The process has started, and has not ended its work.
	DiskFailing bool // The last write of the marker has failed, or hangs.
	// SlowWrite is how long the slowest write since the last leader has taken, or 0 if all were quick.
	SlowWrite time.Duration

	// These say what the process's Raft knows. They are false until it has started.

	Open          bool // Raft has applied the opening of its domain.
	Burned        bool // Raft has applied that its domain never opens.
	BootstrapHeld bool // Raft has acknowledged the first entry, so it cannot tell alone that the domain never opened.
	HearsLeader   bool // Raft leads a domain that has opened, or has just heard the leader of one.
}

// Event is one of the types in this file.
type Event any

type (
	// Started is the start of the process. Other nodes may connect before it.
	Started struct{}
	// Due says that the time of Machine.Deadline has come.
	Due struct{}
	// Stopped says that the process ends for a reason of its own.
	Stopped struct{}
	// Written says that the marker is on the disk as it was at the last Write, or newer.
	Written struct{}
	// Answered is the outcome of a Query: a reply, or an error.
	Answered struct {
		Query Query
		Reply *wire.ControlReply
		Err   error
	}
	// Surveyed is a complete survey that this node has made, because it has no leader.
	Surveyed struct{ Survey *recovery.Survey }
)

// These events come from the connections to other nodes.
type (
	// Connected says that a connection which this node has dialled is ready.
	Connected struct{}
	// PeerShown says that a node with the same bootstrap credential has connected.
	PeerShown struct{ Info raft.MemberInfo }
	// PeerGone says that the connection from a member has ended.
	PeerGone struct{ Member raft.Member }
	// PeerRestarted says that a second process has come for a seat.
	PeerRestarted struct{ Seat raft.Seat }
	// Proposed brings the first voters of the new domain.
	Proposed struct{ Initial *raft.InitialConfig }
	// Accepted says that a first node has accepted such a proposal.
	Accepted struct{ Acceptance raft.Accepted }
	// Refused says that another node, which has proved the secret, refuses this incarnation.
	Refused struct {
		By  raft.Member
		Why peer.Refusal
	}
	// Retired says that this process has applied its own retirement.
	Retired struct{ Voter raft.Member }
)

// Offer is a request that concerns a new domain. It gets one Reply, unless the process ends first.
type Offer struct {
	Request *wire.ControlRequest
	Asker   any // Asker comes back in the Reply.
}

// These events are the kinds of Offer.
type (
	// BootstrapOffered brings the credential of `ticketing cluster bootstrap`.
	BootstrapOffered Offer
	// SuccessorOffered brings the credential of a successor.
	SuccessorOffered Offer
	// RestartAsked asks this process to end, so that the next one can take a credential. Only the kind
	// wire.ControlStartOver ends a process that hears a leader.
	RestartAsked Offer
)
