package control

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/recovery"
	"ticketing.internal/tlsconf"
	"ticketing.internal/wire"
)

// Errors of a Client, beside those of its configuration.
var (
	// ErrClusterUnreachable says that no node could be asked.
	ErrClusterUnreachable = errors.New("no node of the cluster can be reached: `ticketing cluster status` says more. " +
		"For a single server, run `ticketing status`")
	// ErrNoLeader says that nodes answered, but none of them leads and serves.
	ErrNoLeader = errors.New("no leader that serves was found")
	// ErrNodesUseTLS says that a node speaks TLS, and this side was given none.
	ErrNodesUseTLS = errors.New("the node uses TLS, and this command does not: set TICKETING_PEER_TLS_CERT, TICKETING_PEER_TLS_KEY and TICKETING_PEER_TLS_CA")
	// ErrPeerCertificate says that this side or a node refused the other's certificate.
	ErrPeerCertificate = errors.New("a certificate was refused: this command and the nodes need certificates of one CA, valid now")
	// ErrClusterSecret says that a node does not know the cluster secret, or has refused it.
	ErrClusterSecret = errors.New("the cluster secret does not match: compare TICKETING_CLUSTER_SECRET with the nodes'")
	// ErrOutcomeUnknown says that a request may or may not take effect.
	ErrOutcomeUnknown = errors.New("it is not known whether the request took effect: look at `ticketing cluster status`")
	// ErrRejected says that the leader rejected a request, which had no effect.
	ErrRejected = recovery.ErrRejected
	// ErrUnknownSeat says that a request names a seat that the cluster does not have. It had no effect.
	ErrUnknownSeat = errors.New("the cluster has no such seat")
)

// notLeading is what a node says that does not lead and serve.
type notLeading struct{ addr, why string }

func (n *notLeading) Error() string { return n.addr + ": " + n.why }
func (n *notLeading) Unwrap() error { return ErrNoLeader }

// worst returns all problems of a round, one of each node, below the one that is most worth to be told: a wrong secret or TLS on one
// side, then that there is no leader.
func worst(problems []error) error {
	all := errors.Join(problems...)
	switch {
	case errors.Is(all, ErrClusterSecret), errors.Is(all, ErrNodesUseTLS), errors.Is(all, ErrPeerCertificate):
		return all
	case errors.Is(all, ErrNoLeader):
		return fmt.Errorf("%w: `ticketing cluster status` says why\n%w", ErrNoLeader, all)
	}
	return fmt.Errorf("%w\n%w", ErrClusterUnreachable, all)
}

// reasonOf puts a reply that is no success into words.
func reasonOf(r *wire.ControlReply) string {
	switch {
	case r.Code == wire.ControlNotLeader && r.Leader != "":
		return "the leader is at " + r.Leader
	case r.Text != "":
		return strings.TrimPrefix(r.Text, "raft: ")
	case r.Reason != 0:
		return raft.Reason(r.Reason).Error()
	}
	return "nobody leads"
}

// failureOf sorts an error of asking the node at addr. changes says whether the request would change anything.
func failureOf(addr string, err error, changes bool) error {
	var unproved *peer.UnprovedRefusal
	var plain tls.RecordHeaderError
	var fault wire.PeerFault
	switch {
	case errors.Is(err, peer.ErrSecret):
		return fmt.Errorf("%s: %w", addr, ErrClusterSecret)
	case errors.As(err, &unproved) && unproved.Reason == raft.RefuseTLS:
		return fmt.Errorf("%s: %w", addr, ErrNodesUseTLS)
	case errors.Is(err, peer.ErrRequestSent) && changes:
		return fmt.Errorf("%s: %w (%w)", addr, ErrOutcomeUnknown, err)
	case tlsconf.IsRefusal(err):
		return fmt.Errorf("%s: %w: %w", addr, err, ErrPeerCertificate)
	case errors.As(err, &plain), errors.As(err, &fault), errors.Is(err, io.EOF):
		return fmt.Errorf("%s: %w: check that this is the peer port, and set TICKETING_PEER_TLS_* only if the nodes use TLS", addr, err)
	}
	return fmt.Errorf("%s: %w", addr, err)
}
