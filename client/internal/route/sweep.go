package route

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ticketing.internal/client/internal/clock"
)

const (
	// hintPatience is how long nobody may serve after a hint, before the nodes are asked for their roles again.
	hintPatience = time.Second
	// namedPatience replaces hintPatience while the named leader is connected, or is probably within reach. If that
	// node is only busy or full, new connections would slow it further. The wait is bounded because an address can
	// lead elsewhere than it did.
	namedPatience = 15 * time.Second
	// deposedPatience is how long a leader may take to say that its term is over, once a later leader is known.
	deposedPatience = 250 * time.Millisecond
	// cutOffPatience replaces deposedPatience for a node that has said so, but knows no successor and still owes the
	// answers to acquires. A node that can reach the successor hears of it in less time.
	cutOffPatience = 2 * time.Second
	// leaderlessPatience is how long a node may know no leader before another address of its name is tried.
	leaderlessPatience = 5 * time.Second
)

// Sweep ends the connections that keep the client from finding the leader, and returns when it is due again.
func (r *Router) Sweep(now time.Duration) (next time.Duration) {
	if len(r.routes) > 0 {
		return r.endDeposed(now)
	}
	if r.leader == "" {
		r.lookElsewhere(now)
	}
	return r.askAgain(now)
}

// Searching reports whether the Router has ended a connection to find the leader, and no node has served since. It may
// do that each second, so these connections are not worth a line in the log.
func (r *Router) Searching() bool { return r.searching }

// endDeposed ends the connections to a former leader that holds requests up, although another leads in a later term.
// Either it still says that it serves, because its machine has vanished. Or it is cut off from the other nodes, and
// cannot learn the outcome of its last acquires. endDeposed returns when it is due again.
func (r *Router) endDeposed(now time.Duration) (next time.Duration) {
	next = clock.Never
	if r.term == 0 || !r.led() {
		return next
	}
	for _, l := range r.links {
		acquires, _ := l.Conn.InFlight()
		isCutOff := !l.serves && l.names == "" && acquires > 0
		patience, symptom := deposedPatience, "nothing was heard of this node since"
		if isCutOff {
			patience, symptom = cutOffPatience, "this node knows no leader"
		}
		switch due := max(r.hinted+patience, l.Conn.Reprieve()); {
		case !l.serves && !isCutOff:
		case l.Peer.Addr == r.leader || l.opened >= r.hinted:
		case l.term >= r.term: // It is the present leader under another address, such as that of a proxy.
		case now < due:
			next = min(next, due)
		default:
			l.Conn.End(fmt.Errorf("%s leads in a later term, and %s", r.leader, symptom))
		}
	}
	return next
}

// lookElsewhere ends idle connections to nodes that have known no leader for a while, if their names have other
// addresses. The next dial may find a node that is not cut off.
func (r *Router) lookElsewhere(now time.Duration) {
	for _, l := range r.links {
		acquires, releases := l.Conn.InFlight()
		if l.hasOthers && acquires+releases == 0 && now >= max(l.opened, r.hinted, r.lastServed)+leaderlessPatience {
			l.Conn.End(errors.New("it knows no leader, and its name has other addresses"))
		}
	}
}

// askAgain ends the connections whose next welcome may be that of the leader, while nobody serves. It returns when it
// is due again.
func (r *Router) askAgain(now time.Duration) (next time.Duration) {
	next = clock.Never
	for _, l := range r.links {
		leader, due := r.redialAt(l)
		if now < due {
			next = min(next, due)
			continue
		}
		r.searching, l.Peer.redials = true, true
		l.Conn.End(fmt.Errorf("asking for its role again: %s is said to lead and nobody serves", leader))
	}
	return next
}

// redialAt returns which leader another dial of the address of l may reach, and when to try that.
func (r *Router) redialAt(l *Link) (leader string, due time.Duration) {
	since := max(l.opened, r.hinted, r.lastServed)
	if r.leader != "" && l.opened < r.hinted { // Its node may lead under another address than the one that was dialled.
		return r.leader, since + r.patience(r.leader)
	}
	due = since + r.patience(l.names)
	switch {
	case l.names == l.Peer.Addr: // The leader's address has led to another node, as through a tunnel.
	case l.names == "" || l.Peer.hinted || slices.Contains(r.config.Addrs, l.names):
		due = clock.Never
	// In the other cases, the address of l may be that of a load balancer.
	case r.direct:
		due = since + namedPatience
	case r.hasServed && !r.Learns(): // It is more likely that all nodes are listed, under other addresses.
		due = max(due, r.lastServed+namedPatience)
	}
	return l.names, due
}

// patience returns how long the Router waits for a named leader to serve. A node at that address is not the leader if
// it has named the address itself, and does not serve.
func (r *Router) patience(leader string) time.Duration {
	if slices.ContainsFunc(r.links, func(l *Link) bool { return l.Peer.Addr == leader && l.names != leader }) {
		return namedPatience
	}
	return hintPatience
}
