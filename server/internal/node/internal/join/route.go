package join

import (
	"cmp"
	"slices"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/wire"
)

// Path is the kind of a route.
type Path uint8

// The paths.
const (
	Bootstrap Path = iota + 1 // The process enters as a first node of a new domain.
	Join                      // It enters as the replacement of the member in its seat.
	Rejoin                    // It enters as the replacement of an earlier process of this state directory.
	Empty                     // It enters no domain yet.
)

// String returns the name of the path.
func (p Path) String() string { return [...]string{"none", "bootstrap", "join", "rejoin", "empty"}[p] }

// Route says which domain and seat a process is heading for, and how it gets there.
type Route struct {
	Path     Path
	Domain   raft.Domain // Domain is zero on the path Empty.
	Seat     raft.Seat
	PeerAddr string   // The other nodes reach this one at this host:port.
	LookAt   []string // The cluster may be found at these peer addresses.

	Credential    raft.CredentialID         // Credential identifies the credential of a bootstrap.
	CredentialEnd int64                     // CredentialEnd is in Unix ms. On the path Rejoin it comes from the marker.
	Bootstrap     *auth.BootstrapCredential // Bootstrap is nil on other paths.

	// Marker is what the state directory held when the route began, or nil. It may be of another domain.
	Marker *restart.Marker
}

// BootstrapRoute returns the route of the first node in a seat of the domain of c.
func BootstrapRoute(c *auth.BootstrapCredential, id raft.CredentialID, seat raft.Seat) Route {
	r := Route{
		Path: Bootstrap, Domain: c.Domain, Seat: seat, PeerAddr: c.Seats[seat-1].PeerAddr,
		Credential: id, CredentialEnd: c.NotAfterMillis, Bootstrap: c,
	}
	for _, other := range c.Seats {
		r.LookAt = append(r.LookAt, other.PeerAddr)
	}
	return r
}

// EmptyRoute returns the route of a process that is in no domain. peers are the addresses of all seats, in their order.
func EmptyRoute(seat raft.Seat, peers []string) Route {
	return Route{Path: Empty, Seat: seat, PeerAddr: peers[seat-1], LookAt: slices.Clone(peers)}
}

// leavesDomain reports whether the marker is of another domain, which this route gives up.
func (r *Route) leavesDomain() bool { return r.Marker != nil && r.Marker.Domain != r.Domain }

// IsHandedOver reports whether the route is that of `ticketing cluster bootstrap`.
func (r *Route) IsHandedOver() bool { return r.Path == Bootstrap && !r.Succeeds() }

// Succeeds reports whether the route is the bootstrap of a successor.
func (r *Route) Succeeds() bool { return r.Path == Bootstrap && r.Bootstrap.Generation != 0 }

// MaxLeaseMillis is the domain's longest lease, as far as the route knows it; 0: that of the protocol.
func (r *Route) MaxLeaseMillis() uint32 {
	switch {
	case r.Path == Bootstrap:
		return r.Bootstrap.MaxLeaseMillis
	case r.Marker != nil && !r.leavesDomain():
		return r.Marker.MaxLeaseMillis
	}
	return 0
}

// priorLeases is what a first node knows of the leases before its domain.
func (r *Route) priorLeases() peer.PriorLeases {
	prior := peer.PriorLeases{LongestMillis: r.knownLongestLease()}
	if r.Succeeds() {
		prior.AbsentMillis = r.Marker.AbsentMillis
	}
	return prior
}

// knownLongestLease is what the marker that a bootstrap has found can say of the leases that may run; 0: nothing.
// In a successor one seat may speak for all. So only a marker with a roster counts there: if it names a lease, it has
// seen a domain of these homes open, and knows that domain's limit and pause.
//
// The marker may be of an older cluster than the one that was lost, so it never counts for less than the new domain's
// own limit. Each node applies that rule before it tells the others.
//
// With a credential that was handed over, the operator's command has said what to assume of an empty directory.
func (r *Route) knownLongestLease() (millis uint32) {
	k := r.Marker
	least := OrLongest(r.Bootstrap.MaxLeaseMillis)
	if r.IsHandedOver() {
		if least = max(least, r.Bootstrap.HandOver.PriorLeaseMillis); k == nil {
			return least
		}
	}
	if k == nil || k.LongestLeaseMillis == 0 || r.Succeeds() && k.Roster.IsZero() {
		return 0
	}
	return max(k.LongestLeaseMillis, least)
}

// OrLongest returns a limit of leases in ms, or that of the protocol if there is none.
func OrLongest(millis uint32) uint32 {
	return min(cmp.Or(millis, wire.MaxLeaseMillis), wire.MaxLeaseMillis)
}
