package interop

import (
	"maps"
	"slices"
	"strings"
	"time"

	"ticketing.internal/wire"
)

// These cases are about which node gets the requests.

// movedBetween has a leader that names its successor together with a grant, and advises a long pause with each B.
func movedBetween(tr *trial) {
	old, next := tr.host(), tr.host()
	acquires := old.intercept(isAcquire)
	tr.start(old)
	tr.acquire("1", 15, 30, "k")
	a := tr.receive(acquires, notAsked)
	old.change(func() {
		old.answer = func(c *visitor, r *wire.Request) {
			if c == a.from {
				tr.fault("the client sends a new request on a connection that has named another leader")
			}
			c.send(next.names(3), busy(wire.BusyNotLeader, 60_000, r.Owner))
		}
	})
	a.from.send(next.names(3), old.granted(a.Request, 0))
	tr.require("1", "granted")
	tr.lock("2", "another")

	last := tr.host()
	next.change(func() {
		next.answer = func(c *visitor, r *wire.Request) {
			c.send(last.names(4), busy(wire.BusyNotLeader, 60_000, r.Owner))
		}
	})
	tr.acquire("3", 15, 30, "third")
	if tr.expect("3", testTime, "granted") == "" {
		tr.fault("after B not_leader, the client does not ask the leader that M has named at once")
	}
}

// movedNowhere has a leader that steps down without a successor, and grants 2 s later what was decided before.
func movedNowhere(tr *trial) {
	h := tr.host()
	acquires := h.intercept(isAcquire)
	tr.start(h)
	tr.acquire("1", 15, 30, "k")
	a := tr.receive(acquires, notAsked)
	h.change(func() { h.welcome.Role = wire.RoleNotLeader })
	grant := h.granted(a.Request, 0)
	a.from.send(nobodyLeads(3))
	tr.pause(2 * time.Second)
	a.from.send(grant)
	if tr.expect("1", testTime, "granted") == "" {
		tr.fault("the client does not wait for the answers to its old requests after M")
	}
}

// staleClaim has a node that knows of term 7, and then claims to lead in term 5. Both M come with the welcome.
func staleClaim(tr *trial) {
	h := tr.notLeading("")
	h.change(func() { h.behindWelcome = []wire.Reply{nobodyLeads(7), h.names(5)} })
	tr.start(h)
	tr.acquire("1", 2, 30, "k")
	tr.require("1", "busy")

	h.change(func() { h.answer, h.behindWelcome = nil, []wire.Reply{h.names(7)} })
	h.drop()
	tr.acquire("2", 15, 30, "k")
	if tr.expect("2", testTime, "granted") == "" {
		tr.fault("the client ignores an M that comes together with the welcome, or one of the term that it knows")
	}
}

// deposedLeader has a leader that is cut off from its cluster, with an acquire in flight. It answers pings, and never
// learns that its term is over. The client must hang up, discard what is unsent, and go to the new leader.
func deposedLeader(tr *trial, transport func(*host)) {
	old, next := tr.host(transport), tr.host(transport)
	follower := tr.host(transport, func(h *host) { h.welcome.Role = wire.RoleNotLeader })
	for _, h := range []*host{old, next, follower} {
		if h.tls != nil {
			h.addr = strings.Replace(h.addr, "127.0.0.1", "localhost", 1)
		}
	}
	acquires := old.intercept(isAcquire)
	tr.start(old, follower)
	tr.acquire("1", 60, 30, "k")
	a := tr.receive(acquires, notAsked)
	follower.awaitWelcomes(1)
	tr.pause(500 * time.Millisecond) // The client has taken the welcomes by then.
	told := time.Now()
	follower.broadcast(next.names(3))
	if tr.hear(10*time.Second).words == nil {
		tr.fatal("the client still waits for a deposed leader 10 s after another node has begun to lead; want 0.25 s")
	}
	if after := time.Since(told); after < 200*time.Millisecond {
		tr.fault("the client gives a deposed leader %v for its answers; want 0.25 s", after)
	}
	if !next.holds("k") {
		tr.fault("the client does not get its lock from the new leader")
	}
	tr.requireRecalled(a, "the client does not recall the acquire that a deposed leader has")
	tr.until(func() bool { return !a.from.isOpen() }, "the client keeps its connection to a deposed leader")
}

// misnamedLeader has a node that wins an election, and names itself by an address that the client cannot reach. Only a
// new welcome shows that it serves.
func misnamedLeader(tr *trial) {
	h := tr.host(func(h *host) { h.welcome.Role = wire.RoleNotLeader })
	tr.start(h)
	tr.acquire("1", 60, 30, "k")
	h.awaitWelcomes(1)
	tr.pause(time.Second)
	var connections []*visitor
	h.change(func() {
		h.welcome.Role = wire.RoleServing
		connections = slices.Collect(maps.Keys(h.conns))
	})
	told := time.Now()
	h.broadcast(tr.host(isDown).names(3))
	tr.pause(500 * time.Millisecond)
	if !slices.ContainsFunc(connections, (*visitor).isOpen) && time.Since(told) < 900*time.Millisecond {
		tr.fault("the client hangs up at once when M names a leader that does not serve; wait for 1 s")
	}
	if s := tr.hear(9 * time.Second); len(s.words) < 2 || s.words[1] != "granted" {
		tr.fault("the client says %q; if the named leader does not serve in 1 s, connect to the others anew", s.words)
	}
}

// stranger is a serving node of another domain. It is down at first, and must not be asked for a lock.
func (tr *trial) stranger() *host {
	h := tr.untouched("the client asks a node of another domain, although its own domain is not over")
	h.change(func() {
		h.welcome.Domain[8]++
		h.down = true
	})
	return h
}

// twoDomains has addresses that lead to two clusters. The client's own cluster serves, then has an election, and then
// is gone.
func twoDomains(tr *trial) {
	own, other := tr.host(), tr.stranger()
	tr.start(own, other)
	tr.lock("1", "k")
	tr.release(own, "1")
	other.comeBack()
	other.awaitWelcomes(3) // A client dials again only after it has judged the welcome before.
	tr.acquire("2", 1, 30, "k")
	if tr.expect("2", testTime, "busy") == "" {
		tr.fatal("the client acquires while nodes of two domains serve")
	}

	own.change(func() { own.welcome.Role = wire.RoleNotLeader })
	own.broadcast(nobodyLeads(3))
	tr.acquire("3", 4, 30, "k")
	tr.require("3", "busy")

	other.serveAgain()
	own.goDown()
	tr.lock("4", "k")
}

// quietDomain has a domain of which one node is left, which will never serve again.
func quietDomain(tr *trial) {
	own, other := tr.host(), tr.stranger()
	tr.start(own, other)
	tr.lock("1", "k")
	tr.release(own, "1")
	own.change(func() { own.welcome.Role = wire.RoleNotLeader })
	own.broadcast(nobodyLeads(3))
	tr.pause(2 * time.Second)
	other.comeBack()
	tr.acquire("2", 300, 30, "k")
	tr.pause(240 * time.Second)
	other.serveAgain()
	if tr.expect("2", time.Minute, "granted") == "" {
		tr.fault("the client stays in a domain that has not served for 250 s")
	}
}
