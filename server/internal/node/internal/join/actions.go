package join

import (
	"log/slog"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

// Action is one of the types in this file. Actions are carried out in their order.
type Action any

type (
	// Write puts Machine.Marker on the disk. Written follows when it is there.
	Write struct{}
	// Query puts a request to the node at Addr. Answered follows.
	Query struct {
		Addr     string
		Request  *wire.ControlRequest
		Patience time.Duration // The handshake may take this long.

		id uint64
	}
	// Reply answers an Offer. Refusal says why it is rejected; "": it is done.
	Reply struct {
		Asker   any
		Refusal string
	}
	// Connect makes the node connect to whoever is at these addresses, and to nobody else.
	Connect struct{ Addrs []string }
	// Tell sends what is known of a bootstrap to all connected nodes. Initial is nil unless this node proposes it.
	Tell struct {
		Initial     *raft.InitialConfig
		Acceptances []raft.Accepted
	}
	// StartRaft makes the process take part in Raft. Without Start.Initial it is a learner that knows nothing yet.
	StartRaft struct{ Start raft.Start }
	// Rerouted says that Machine.Route has changed, and with it what clients must be told.
	Rerouted struct{}
	// StillWaiting says that Machine.Waiting may have changed.
	StillWaiting struct{}
	// End ends the process.
	End struct{ Err error }
)

// These actions are for the operator.
type (
	// Log is a line of the log. With Readiness it is also an event of the node.
	Log struct {
		Level     slog.Level
		Message   string
		Attrs     []any
		Readiness bool
	}
	// NotAdmitted says why the node at Addr has not admitted this process. The node logs it.
	NotAdmitted struct {
		Addr string
		Why  string
	}
)
