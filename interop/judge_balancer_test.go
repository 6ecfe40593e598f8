package interop

import (
	"strings"
	"time"

	"ticketing.internal/wire"
)

// balancerCases are about addresses that do not lead to the node that has them. They are optional for the clients that
// others write.
func balancerCases() []trialCase {
	return []trialCase{
		{"a balancer beside nodes within reach", reachableNodes},
		{"the full list under other addresses", respelledList},
		{"a balancer that leads to followers", balancer},
		{"a follower at the leader's address", tunnel},
		{"a configured leader that is down", listedLeader},
		{"a stranger that is named as the leader", namedStranger},
		{"a stranger during a redial", strangerDuringRedial},
		{"a follower of another domain", strangeFollower},
		{"a refounding at learned addresses", refoundedElsewhere},
		{"a configured address that is told for a seat", configuredSeat},
	}
}

// follow has the next welcomes of the host name a leader.
func (h *host) follow(leader *host) {
	h.change(func() { h.welcome.Role, h.welcome.Leader = wire.RoleNotLeader, []byte(leader.addr) })
}

// takeOver has the next welcomes of the host say that it serves.
func (h *host) takeOver() {
	h.change(func() { h.welcome.Role, h.welcome.Leader, h.answer = wire.RoleServing, nil, nil })
}

// expectObstacle wants an acquire to fail with an error that contains text. It returns the error.
func (tr *trial) expectObstacle(id, text string) string {
	tr.acquire(id, 1, 30, "another")
	reason := strings.Join(tr.require(id, "busy"), " ")
	if !strings.Contains(reason, text) {
		tr.fault("the error does not say %q: %s", text, reason)
	}
	return reason
}

// balancer has an address that leads to a follower again and again, and at last to the leader, whose own address is
// down. The last M names nobody, so only the welcomes say that there is a leader.
func balancer(tr *trial) {
	h, leader := tr.notLeading(""), tr.host(isDown)
	h.change(func() { h.behindWelcome = []wire.Reply{nobodyLeads(3)} })
	tr.start(h, tr.host(isDown))
	tr.acquire("1", 90, 30, "k")
	h.awaitWelcomes(1)
	tr.pause(time.Second) // The client has taken the M by then.
	h.change(func() { h.behindWelcome = nil })
	h.follow(leader)
	h.drop()
	awaitFiveDials := func() {
		want := h.count(&h.welcomes) + 5
		h.until(func() bool { return h.count(&h.welcomes) >= want }, "the client stays at a follower")
	}
	awaitFiveDials()

	began, before := time.Now(), leader.count(&leader.dials)
	awaitFiveDials()
	awaitFiveDials()
	if time.Since(began) < 8*time.Second {
		tr.fault("the client leaves a follower too soon; keep each connection for 1 s")
	}
	dials := leader.count(&leader.dials) - before
	if dials == 0 {
		tr.fault("the client stops dialling the leader that the welcomes name")
	}
	if dials > 2+int(time.Since(began)/(1600*time.Millisecond)) {
		tr.fault("each welcome cuts short the pause between the dials of the same leader, which may be full")
	}
	if reason := tr.expectObstacle("2", leader.addr); strings.Contains(reason, "no node knows") {
		tr.fault("the error denies that the nodes know a leader: %s", reason)
	}
	h.takeOver()
	tr.require("1", "granted")
}

// reachableNodes has a client that has reached a leader at its advertised address. When that leader lets nobody in, it
// is more likely to be busy than hidden.
func reachableNodes(tr *trial) {
	leader := tr.host()
	h := tr.notLeading(leader.addr)
	tr.start(h, tr.host(isDown))
	tr.lock("1", "k")
	h.expectPatienceWithout(leader)
}

// respelledList has three configured addresses, none of which is the advertised one of the leader.
func respelledList(tr *trial) {
	leader, advertised := tr.host(), tr.host(isDown)
	h := tr.notLeading(advertised.addr)
	tr.start(leader, h, tr.host(isDown))
	tr.lock("1", "k")
	h.expectPatienceWithout(leader)
}

// expectPatienceWithout stops the leader. It wants the client to keep its connection to the follower h for 15 s, and
// then to dial again.
func (h *host) expectPatienceWithout(leader *host) {
	h.awaitWelcomes(1)
	h.pause(time.Second) // The client has taken the welcome by then.
	h.takeOver()
	lost := time.Now()
	leader.goDown()
	h.pause(time.Second)
	h.acquire("2", 60, 30, "another")
	if h.expect("2", 30*time.Second, "granted") == "" {
		h.fault("the client stays at a follower for over 15 s while nobody serves")
	}
	if time.Since(lost) < 14*time.Second {
		h.fault("the client leaves a follower although the leader may only be busy; wait for 15 s")
	}
}

// tunnel has the leader's address lead to a follower, which names that address. The second connection does too, and is
// younger than the newest hint. The third reaches the leader.
func tunnel(tr *trial) {
	h := tr.host()
	h.follow(h)
	h.change(func() {
		h.behindWelcome = []wire.Reply{h.names(3)}
		h.answer = func(c *visitor, r *wire.Request) { c.send(h.names(0), busy(wire.BusyNotLeader, 0, r.Owner)) }
		h.beforeGreeting = func(*visitor) bool {
			if h.count(&h.welcomes) == 2 {
				h.takeOver()
			}
			return true
		}
	})
	tr.start(tr.notLeading(h.addr), tr.host(isDown)) // It reaches a node at an address that is not configured.
	tr.acquire("1", 10, 30, "k")
	if tr.expect("1", testTime, "granted") == "" {
		tr.fault("the client stays at a node that names the dialled address, and does not serve")
	}
}

// listedLeader has a leader whose own address is configured, and does not answer. No dial of a follower can help.
func listedLeader(tr *trial) {
	leader := tr.host(isDown)
	h := tr.notLeading(leader.addr)
	tr.start(h, leader)
	tr.acquire("1", 60, 30, "k")
	h.awaitWelcomes(1)
	tr.pause(4 * time.Second)
	if h.count(&h.welcomes) > 1 {
		tr.fault("the client dials a follower again, although the leader's address is configured")
	}
}

// namedStranger has an unrelated server at the address that a follower names. Later the leader is reached at a
// configured address.
func namedStranger(tr *trial) {
	own, other := tr.host(isDown), tr.stranger()
	other.comeBack()
	follower := tr.notLeading(other.addr)
	tr.start(follower, own)
	tr.acquire("1", 60, 30, "k")
	refusesStranger := func() { // A client dials again only after it has refused the welcome before.
		want := other.count(&other.welcomes) + 2
		tr.until(func() bool { return other.count(&other.welcomes) >= want }, "the client follows a hint to a stranger")
	}
	refusesStranger()
	follower.goDown()
	refusesStranger()
	own.comeBack()
	if tr.expect("1", testTime, "granted") == "" {
		tr.fault("a stranger at an address that is not configured keeps the client from its own domain")
	}
}

// strangerDuringRedial has a stale address of another cluster, which answers while the client has closed its only
// connection to look for the leader.
func strangerDuringRedial(tr *trial) {
	own, other, hidden := tr.host(), tr.stranger(), tr.host(isDown)
	tr.start(own, other)
	tr.lock("1", "k")
	tr.release(own, "1")
	own.follow(hidden)
	own.change(func() {
		own.beforeGreeting = func(*visitor) bool {
			tr.pause(2 * time.Second)
			return true
		}
	})
	own.broadcast(hidden.names(3))
	other.comeBack()
	tr.pause(500 * time.Millisecond) // The client has taken the M by then.
	tr.acquire("2", 10, 30, "k")
	tr.require("2", "busy")
}

// strangeFollower has a configured address that leads to a node of another cluster, as a moved balancer does. That
// cluster has no leader at first.
func strangeFollower(tr *trial) {
	own, other := tr.host(), tr.stranger()
	other.change(func() { other.welcome.Role = wire.RoleNotLeader })
	tr.start(own, other)
	tr.lock("1", "k")
	tr.release(own, "1")
	other.comeBack()
	other.awaitWelcomes(2) // A client dials again only after it has judged the welcome before.
	tr.lock("2", "k")
	tr.release(own, "2")

	other.follow(tr.host(isDown))
	other.awaitWelcomes(other.count(&other.welcomes) + 2)
	tr.acquire("3", 1, 30, "k")
	if tr.expect("3", testTime, "busy") == "" {
		tr.fault("the client acquires while a node of another domain names a leader")
	}
}

// refoundedElsewhere has a cluster that is refounded without the only configured node.
func refoundedElsewhere(tr *trial) {
	h, other := tr.host(), tr.stranger()
	h.tells(seatAt(1, h.addr), seatAt(2, other.addr))
	tr.start(h)
	tr.lock("1", "k")
	tr.release(h, "1")
	h.awaitLearning(other)
	h.goDown()
	other.comeBack()
	other.awaitWelcomes(2)
	tr.pause(time.Second) // The client has seen the end of its connections by then.
	tr.expectObstacle("2", "if the cluster was refounded, list all its nodes")
}

// configuredSeat has a configured address that refuses the secret. A learned one would be left alone for 30 minutes.
func configuredSeat(tr *trial) {
	h, refusing := tr.host(), tr.host(refusesToken)
	h.tells(seatAt(1, h.addr), seatAt(2, refusing.addr))
	tr.start(h, refusing)
	tr.lock("1", "k")
	h.awaitLearning()
	want := refusing.count(&refusing.dials) + 3
	tr.until(func() bool { return refusing.count(&refusing.dials) >= want },
		"the client takes a configured address for a learned one, and stops dialling it")
}
