package interop

import (
	"strings"
	"time"

	"ticketing.internal/wire"
)

// These cases are about a client that learns the addresses of the nodes.

// noLearning ends a case that needs a client that learns. It is a fault only in the clients of this project.
const noLearning = "the client does not ask for the addresses of the nodes"

// toldTerm is the term of the hosts that tell the nodes.
const toldTerm = 3

func learningCases() []trialCase {
	return []trialCase{
		{"learned addresses that fail", failingNodes},
		{"a seat that moves", movedSeat},
		{"one address", oneAddress},
		{"the full list", fullList},
		{"a follower that restarts", restartedFollower},
		{"a stranger at a learned address", learnedStranger},
		{"a stranger that is named before it is learned", hintedStranger},
		{"learned addresses of an earlier domain", forgottenNodes},
	}
}

func seatAt(seat uint16, addr string) wire.Reply {
	return wire.Reply{Op: wire.OpNode, Code: seat, Token: toldTerm, Text: []byte(addr)}
}

// tells has the host offer the addresses of the nodes, and answer with these frames.
func (h *host) tells(nodes ...wire.Reply) {
	h.change(func() {
		h.features |= wire.FeatureNodes
		h.nodes = nodes
	})
}

// tellNodes answers the question for the nodes.
func (c *visitor) tellNodes(owner uint64) {
	if c.features&wire.FeatureNodes == 0 {
		c.host.fault("the client asks for the nodes, and the server has not offered them")
	}
	var nodes []wire.Reply
	c.host.change(func() { nodes = c.host.nodes })
	for _, node := range nodes {
		node.Owner = owner
		c.send(node)
	}
	c.host.change(func() {
		c.questions++
		c.host.questions++
	})
}

// awaitLearning waits until the client has asked the host for the nodes, and has dialled the others.
func (h *host) awaitLearning(others ...*host) {
	h.until(func() bool { return h.count(&h.questions) > 0 }, noLearning)
	for _, other := range others {
		h.until(func() bool { return other.count(&other.dials) > 0 }, "the client does not dial a learned address")
	}
}

// expectForgotten ends the connections of the host, and wants no new one.
func (h *host) expectForgotten(otherwise string) {
	dials := h.count(&h.dials)
	h.drop()
	h.pause(2 * time.Second)
	if h.count(&h.dials) > dials {
		h.fault("%s", otherwise)
	}
}

// oneAddress has a client that reaches only the leader, through a load balancer. That leader is cut off from its
// cluster with an acquire in flight, and only a learned node can say so.
func oneAddress(tr *trial) {
	old := tr.host()
	next := tr.notLeading(old.addr)
	old.tells(seatAt(1, old.addr), seatAt(5, next.addr))
	acquires := old.intercept(isAcquire)
	tr.start(old.alias())
	tr.acquire("1", 60, 30, "k")
	a := tr.receive(acquires, notAsked)
	old.awaitLearning(next)
	next.awaitWelcomes(1)
	tr.pause(500 * time.Millisecond) // The client has taken the welcomes by then.
	next.serveAgain()
	next.broadcast(next.names(toldTerm + 1))
	tr.require("1", "granted")
	tr.requireRecalled(a, "the client does not recall the acquire that a deposed leader has")
}

// fullList has a client with three addresses, which needs no others.
func fullList(tr *trial) {
	h := tr.host()
	h.tells(seatAt(1, h.addr))
	tr.start(h, tr.notLeading(h.addr), tr.notLeading(h.addr))
	tr.lock("1", "k")
	tr.pause(6 * time.Second)
	if h.count(&h.questions) > 0 {
		tr.fault("a client with three addresses asks for the nodes")
	}
}

// restartedFollower has an acquire that waits at the leader behind a proxy, while new requests go to the leader's own
// address. A follower then names that address in the present term, as it does after a restart.
func restartedFollower(tr *trial) {
	leader := tr.host()
	follower := tr.notLeading(leader.addr)
	follower.goDown()
	leader.tells(seatAt(1, leader.addr), seatAt(2, follower.addr))
	acquires := leader.intercept(isAcquire)
	tr.start(leader.alias(), follower)
	tr.acquire("1", 60, 30, "k")
	a := tr.receive(acquires, notAsked)
	follower.comeBack()
	leader.awaitLearning()
	tr.until(func() bool { return leader.count(&a.from.questions) > 0 },
		"the client does not ask for the nodes on a connection where an acquire waits")
	leader.awaitWelcomes(2)
	follower.awaitWelcomes(1)
	tr.pause(time.Second) // The client has taken the answer and the welcomes by then.
	follower.broadcast(nobodyLeads(toldTerm), leader.names(toldTerm))
	tr.pause(2 * time.Second)
	if !a.from.isOpen() {
		tr.fatal("the client ends a connection that has told the newest term, as if its leader were deposed")
	}
	a.from.grant(a.Request)
	tr.require("1", "granted")
}

// learnedStranger has an unrelated server with the same secret at the address of a follower. That follower is then
// elected, and the client loses its last connection to its own cluster.
func learnedStranger(tr *trial) {
	own := tr.host()
	other := tr.untouched("the client follows a learned address into another domain")
	other.change(func() { other.welcome.Domain[8]++ })
	own.tells(seatAt(1, own.addr), seatAt(2, other.addr))
	tr.start(own)
	lockAtHome := func(id string) {
		tr.acquire(id, 15, 30, "k")
		if tr.expect(id, testTime, "granted") == "" {
			tr.fatal("a learned address of another domain keeps the client from its own")
		}
		tr.release(own, id)
	}
	lockAtHome("1")
	own.awaitLearning(other)
	other.awaitWelcomes(2) // A client dials again only after it has judged the welcome before.
	lockAtHome("2")

	own.broadcast(other.names(toldTerm + 1))
	tr.pause(500 * time.Millisecond)
	own.goDown()
	tr.pause(time.Second)
	tr.acquire("3", 4, 30, "k")
	tr.require("3", "busy", "unknown") // It is unknown if the client had not seen the end of a connection.
	own.comeBack()                     // The load balancer now leads to the node that was elected.
	lockAtHome("4")
}

// hintedStranger has an unrelated server at the leader's advertised address. The client meets it through the welcome of
// a follower, and only later learns that address. Until then the leader does not answer the question for the nodes.
func hintedStranger(tr *trial) {
	own, other := tr.host(), tr.stranger()
	own.tells()
	tr.start(own, tr.notLeading(other.addr))
	tr.lock("1", "k")
	own.awaitLearning()
	tr.release(own, "1")
	other.comeBack()
	other.awaitWelcomes(1)
	own.tells(seatAt(1, other.addr))
	tr.pause(time.Second) // The client has judged the welcome by then.
	tr.acquire("2", 18, 30, "k")
	if tr.expect("2", testTime, "granted") == "" {
		tr.fault("a learned address of another domain keeps the client from its own")
	}
	if own.count(&own.welcomes) > 1 {
		tr.fault("the client ends a connection on which the question for the nodes has no answer")
	}
}

// movedSeat has a seat that gets a new address, among frames that must teach nothing.
func movedSeat(tr *trial) {
	h := tr.host(isDown)
	before, after, seatless := tr.notLeading(h.addr), tr.notLeading(h.addr), tr.notLeading(h.addr)
	h.tells(seatAt(1, h.addr), seatAt(2, before.addr))
	tr.start(h)
	began := time.Now()
	h.comeBack()
	tr.lock("1", "k")
	h.awaitLearning()
	if time.Since(began) < 1900*time.Millisecond {
		tr.fault("the client asks for the nodes at once; wait for 2 s, so that a short program never asks")
	}
	before.awaitWelcomes(1)

	h.tells(
		seatAt(0, seatless.addr), seatAt(6, seatless.addr), seatAt(0x103, seatless.addr), seatAt(0xffff, seatless.addr),
		seatAt(1, tr.host(isDown).addr), seatAt(2, after.addr),
		seatAt(2, ""), seatAt(2, "tcp://"+seatless.addr), seatAt(2, "\xff\x00:1"),
	)
	h.awaitLearning(after)
	before.expectForgotten("the client still dials the old address of a seat")
	if seatless.count(&seatless.dials) > 0 {
		tr.fault("the client learns from a frame with a bad seat or address")
	}
	if time.Since(began) < 6*time.Second {
		tr.fault("the client asks for the nodes again too soon; wait for 5 s")
	}

	h.goDown()
	after.drop()
	tr.until(func() bool { return after.count(&after.dials) > 1 }, "a bad address makes the client forget a good one")
	h.comeBack()
	tr.lock("2", "another")
}

// forgottenNodes has a configured address that leads to a new cluster, once the old cluster has stopped.
func forgottenNodes(tr *trial) {
	h := tr.host()
	follower := tr.notLeading(h.addr)
	h.tells(seatAt(1, h.addr), seatAt(2, follower.addr))
	tr.start(h)
	tr.lock("1", "k")
	tr.release(h, "1")
	h.awaitLearning(follower)
	follower.awaitWelcomes(1)
	tr.pause(500 * time.Millisecond) // The client has taken the welcome by then.

	h.tells()
	h.change(func() { h.welcome.Domain[8]++ })
	h.drop()
	tr.pause(time.Second)
	tr.acquire("2", 1, 30, "k")
	if tr.expect("2", testTime, "busy", "unknown") == "" {
		tr.fatal("the client leaves its domain, although it is connected to a learned node")
	}

	follower.goDown()
	tr.lock("3", "another")
	dials := follower.count(&follower.dials) + 1 // One dial may be under way.
	tr.pause(10 * time.Second)
	if follower.count(&follower.dials) > dials {
		tr.fault("the client still dials an address that it has learned in an earlier domain")
	}
}

// failingNodes has a learned address that is down, and one that refuses the secret until its node is elected.
func failingNodes(tr *trial) {
	h, down, refusing := tr.host(), tr.host(isDown), tr.host(refusesToken)
	h.tells(seatAt(1, h.addr), seatAt(2, down.addr), seatAt(3, refusing.addr))
	tr.start(h)
	tr.lock("1", "k")
	h.awaitLearning(down, refusing)
	down.awaitLongPause()
	if dials := refusing.count(&refusing.dials); dials > 1 {
		tr.fault("the client dials a learned address %d times that refuses its secret; pause for 30 minutes", dials)
	}

	h.change(func() { h.welcome.Role = wire.RoleNotLeader })
	h.broadcast(nobodyLeads(toldTerm))
	tr.pause(time.Second)
	tr.acquire("2", 1, 30, "another")
	reason := strings.Join(tr.require("2", "busy"), " ")
	if strings.Contains(reason, down.addr) || strings.Contains(reason, refusing.addr) {
		tr.fault("an error names a learned address that does not lead: %s", reason)
	}

	refusing.change(func() { refusing.refuses = false })
	h.broadcast(refusing.names(toldTerm + 1))
	tr.acquire("3", 15, 30, "another")
	if tr.expect("3", testTime, "granted") == "" {
		tr.fault("the client does not end the pause of a learned address that is named as the leader")
	}
}

// awaitLongPause waits for a pause between two dials that is longer than any of a configured address.
func (h *host) awaitLongPause() {
	const mostDials = 9 // The pause after the eighth dial is at least 6.4 s.
	seen, since := 0, time.Now()
	for time.Since(since) < 4*time.Second {
		if dials := h.count(&h.dials); dials > seen {
			seen, since = dials, time.Now()
		}
		if seen > mostDials {
			h.fatal("the pauses between the dials of a learned address do not double up to a minute")
		}
		h.pause(50 * time.Millisecond)
	}
}
