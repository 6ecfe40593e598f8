//go:build unix

package simulation

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/server/config"
)

// simResolver is the state of a machine's resolver. Every peer address counts as a name.
type simResolver uint8

const (
	resolverWorks   simResolver = iota
	resolverStopped             // A lookup fails at once.
	resolverSilent              // A lookup fails after 20 s.
	resolverSlow                // The first of two servers is silent, so a lookup takes 5 s.
)

var errSimLookup = errors.New("lookup: no answer")

// Resolve implements World.
func (n simNet) Resolve(
	addr string, limit time.Duration, found func(lock.Time, string, []netip.AddrPort, error),
) {
	w, h := n.p.w, n.p.h
	takes, where, err := w.delay(), h.addressesOf(addr), error(nil)
	switch h.resolver {
	case resolverStopped:
		where, err = nil, errSimLookup
	case resolverSilent:
		takes, where, err = 20*sec, nil, errSimLookup
	case resolverSlow:
		takes += 5 * sec
	}
	if takes > int64(limit) {
		takes, where, err = int64(limit), nil, errSimLookup
	}
	w.after(takes, func() { n.batch(func(now lock.Time) { found(now, "", where, err) }) })
}

// addressesOf is what a name stands for on this machine. It leads astray now and then.
func (h *simHost) addressesOf(name string) []netip.AddrPort {
	w := h.w
	where := []netip.AddrPort{netip.MustParseAddrPort(name)}
	if h.astray > w.now && w.chance(500) {
		where = slices.Insert(where, 0, netip.MustParseAddrPort(w.hosts[w.rng.IntN(len(w.hosts))].peerAddr))
		where = where[:1+w.rng.IntN(2)]
	}
	return where
}

// resolvesAgain is for simHost.sets: the resolver starts before the next process does.
func (h *simHost) resolvesAgain(*config.Config) { h.resolver = resolverWorks }
