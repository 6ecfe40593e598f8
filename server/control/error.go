package control

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/succession"
	"ticketing.internal/server/node/cluster"
	"ticketing.internal/server/node/engine"
	"ticketing.internal/server/node/peer"
	"ticketing.internal/tlsconf"
	"ticketing.internal/wire"
)

// Errors of a Client, beside those of its configuration.
var (
	// ErrClusterUnreachable says that no node could be asked.
	ErrClusterUnreachable = errors.New("no node of the cluster can be reached: check the peer addresses (--peer, TICKETING_PEERS), and that the nodes run. For a single server, run `ticketing status`")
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
	ErrRejected = succession.ErrRejected
	// ErrUnknownSeat says that a request names a seat that the cluster does not have. It had no effect.
	ErrUnknownSeat = errors.New("the cluster has no such seat")
)

// notLeading is what a node says that does not lead and serve.
type notLeading struct {
	addr, why string
	code      engine.NotReadyCode // "" from a node that does not tell
	// forgot is the seat of a process that has restarted and is nobody's member yet, with its domain; zero: it is none.
	forgot domainSeat
	// advice is what to do, by a node that has a roster; "" from any other. why ends with it.
	advice string
}

// domainSeat is a seat of one cluster.
type domainSeat struct {
	domain [16]byte
	seat   uint8
}

// majorityOfMost is a majority of the largest cluster, and so of each.
const majorityOfMost = 3

func (n *notLeading) Error() string { return n.addr + ": " + n.why }
func (n *notLeading) Unwrap() error { return ErrNoLeader }

// worst returns all problems of a round, one of each node, below the one that is most worth to be told: a wrong secret or TLS on one
// side, then that there is no leader.
func worst(problems []error) error {
	all := errors.Join(problems...)
	switch {
	case errors.Is(all, ErrClusterSecret), errors.Is(all, ErrNodesUseTLS):
		return all
	case errors.Is(all, ErrPeerCertificate):
		return fmt.Errorf("%w\n%w", ErrPeerCertificate, all)
	case errors.Is(all, ErrNoLeader):
		return leaderless(problems)
	}
	return fmt.Errorf("%w\n%w", ErrClusterUnreachable, all)
}

// leaderless says how many nodes answered. What to do without a majority is its advice only if one of them says that it is out of reach,
// and all answered: what a node says that is cut off stands below, in its own name. Where nodes that have forgotten their votes are a
// majority, waiting does not help, unless their seats were taken by others whose addresses nobody here knows.
func leaderless(problems []error) error {
	var answers []*notLeading
	forgot := map[domainSeat]bool{}
	stranded, advice := false, ""
	for _, p := range problems {
		var n *notLeading
		if errors.As(p, &n) {
			answers = append(answers, n)
			stranded = stranded || n.code.LacksMajority()
			advice = cmp.Or(advice, n.advice)
			if n.forgot.seat != 0 {
				forgot[n.forgot] = true
			}
		}
	}
	found := fmt.Sprintf("%d of %d nodes answered, and none leads", len(answers), len(problems))
	if len(answers) == 1 {
		found = fmt.Sprintf("1 of %d nodes answered, and it does not lead", len(problems))
	}
	switch {
	case !stranded:
	case advice != "" && len(answers) == len(problems):
		found += "; " + advice
	case len(forgot) >= majorityOfMost && len(forgot) == len(problems):
		found += "; all have restarted and forgotten their locks, so none can become the leader. " +
			"If a node was moved or replaced, ask at its new address " +
			"(--peer): the cluster may still run there. Otherwise the cluster is lost, and " +
			"`ticketing cluster refound --ask` names the step that brings it back"
	case len(answers) < len(problems):
		found += "; the others may still run, so ask them from a machine that reaches them before you treat the cluster as lost"
	default:
		found += "; " + engine.MajorityAdvice
	}
	if len(answers) == len(problems) { // what to do stands above them
		for _, n := range answers {
			n.why = strings.TrimSuffix(n.why, "; "+engine.MajorityAdvice)
			if stranded && n.advice == advice {
				n.why = strings.TrimSuffix(n.why, "; "+advice)
			}
		}
	}
	return fmt.Errorf("%w: %s\n%w", ErrNoLeader, found, errors.Join(problems...))
}

// notLeadingOf reads the reply and the status of the node at addr, which does not lead and serve.
func notLeadingOf(addr string, r *wire.ControlReply, st *engine.Status) *notLeading {
	n := &notLeading{addr: addr, why: reasonOf(r, st), code: st.NotReadyCode, advice: st.Advice}
	// Only a process that finds the marker of an earlier one begins without a NodeID.
	if st.Role == cluster.JoiningRole && st.NodeID != nil && *st.NodeID == 0 {
		n.forgot = domainSeat{r.Domain, r.Seat}
	}
	return n
}

// reasonOf puts a reply that is no success into words. What the node itself waits for, which its status says, says most.
func reasonOf(r *wire.ControlReply, st *engine.Status) string {
	switch {
	case r.Code == wire.ControlNotLeader && r.Leader != "":
		return "the leader is at " + r.Leader
	case st.WhyNotReady != "":
		return st.WhyNotReady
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
	var theirs *tls.CertificateVerificationError
	switch {
	case errors.Is(err, peer.ErrSecret):
		return fmt.Errorf("%s: %w", addr, ErrClusterSecret)
	case errors.As(err, &unproved) && unproved.Reason == raft.RefuseTLS:
		return fmt.Errorf("%s: %w", addr, ErrNodesUseTLS)
	case errors.Is(err, peer.ErrRequestSent) && changes:
		return fmt.Errorf("%s: %w (%w)", addr, ErrOutcomeUnknown, err)
	case errors.As(err, &theirs):
		return &refusedCertificate{fmt.Errorf("%s: %w: compare TICKETING_PEER_TLS_CA with the node's, and look at the dates of its certificate", addr, err)}
	case tlsconf.IsAlert(err):
		return &refusedCertificate{fmt.Errorf("%s: %w: the node refuses the certificate in TICKETING_PEER_TLS_CERT; take one of the nodes' CA that is valid now", addr, err)}
	case errors.As(err, &plain), errors.As(err, &fault), errors.Is(err, io.EOF):
		return fmt.Errorf("%s: %w: check that this is the peer port, and set TICKETING_PEER_TLS_* only if the nodes use TLS", addr, err)
	}
	return fmt.Errorf("%s: %w", addr, err)
}

// refusedCertificate is an ErrPeerCertificate.
type refusedCertificate struct{ error }

func (r *refusedCertificate) Unwrap() []error { return []error{ErrPeerCertificate, r.error} }
