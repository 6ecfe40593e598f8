package client

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// domainQuiet is how long a domain must have had no serving node before another domain may take its place.
const domainQuiet = 250 * time.Second

// errTwoDomains is why nothing is acquired while nodes of two domains serve.
var errTwoDomains = errors.New("two domains serve at once: some addresses lead to another server or cluster; correct them")

// admit refuses a node that has proved itself if it is of another domain than ours, unless that may take the place of ours. b.mu is
// held.
func (b *Broker) admit(p *peer, g *greeted, now time.Duration) error {
	if b.set.domain != noDomain && g.domain != b.set.domain {
		return fmt.Errorf("connect to %s: its domain is %s, and Config.Domain allows %s alone", p.addr, g.domain, b.set.domain)
	}
	if g.domain == b.domain {
		return nil
	}
	if !b.givesWay(g, now) {
		p.stranger = g.serves
		b.announce()
		return fmt.Errorf("connect to %s: its domain is %s, and this client is in %s, which is not over: it has a connection, or tickets before their deadline", p.addr, g.domain, b.domain)
	}
	for _, s := range b.sessions {
		s.end(errors.New("its domain serves no more, and another has taken its place"))
	}
	// Terms of another domain mean nothing in this one.
	b.domain, b.lastServed, b.hasServed = g.domain, now, false
	b.leader, b.term, b.hinted = "", 0, 0
	for _, other := range b.peers {
		other.stranger = false
	}
	return nil
}

// givesWay reports whether the domain of g may take the place of ours. b.mu is held.
func (b *Broker) givesWay(g *greeted, now time.Duration) bool {
	switch {
	case b.unreleased.any(now):
		return false
	case len(b.sessions) == 0:
		return true
	case !b.hasServed && (g.serves || g.leader != ""):
		return true // Ours was only the first to answer. It may be a leftover node of an earlier cluster.
	}
	return len(b.routes) == 0 && now-b.lastServed >= domainQuiet
}

// twoDomains reports whether a node of another domain serves while one of ours does. Then it cannot be known which of the
// two is to be asked for a lock. b.mu is held.
func (b *Broker) twoDomains() bool {
	return len(b.routes) > 0 && slices.ContainsFunc(b.peers, func(p *peer) bool { return p.stranger })
}
