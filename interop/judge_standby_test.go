package interop

import (
	"sync/atomic"
	"time"

	"ticketing.internal/wire"
)

// These cases refuse or interrupt a candidate or a leader while it waits for a key.

func grantsAll(*visitor, *wire.Request) bool { return false }

func refusesToken(h *host) { h.refuses = true }

// once matches only the first request of a step.
func once(step leadStep) func(*wire.Request) bool {
	var seen atomic.Bool
	return func(r *wire.Request) bool { return stepOf(r) == step && seen.CompareAndSwap(false, true) }
}

// refusedStandby has a node with another secret, and one that restarts between the two keys of the candidate. The
// request for the second key ends while the only answer to a dial is a refusal. The standby must go on waiting.
func refusedStandby(tr *trial) {
	h := tr.leadHost(grantsAll)
	seconds := h.intercept(once(secondKey))
	tr.start(tr.host(refusesToken), h)
	tr.lead("forever")
	second := tr.receive(seconds, "the candidate does not ask for its second key")
	second.from.send(busy(wire.BusyShuttingDown, 500, second.Owner))
	h.change(func() {
		h.answer = func(c *visitor, r *wire.Request) { c.send(busy(wire.BusyShuttingDown, 500, r.Owner)) }
	})
	tr.pause(200 * time.Millisecond)
	h.goDown()
	tr.outwaitsRefusal(h, 3*time.Second)
}

// unservedStandby has a node with another secret, and one that is down for longer than one acquire waits.
func unservedStandby(tr *trial) {
	h := tr.host(isDown)
	tr.start(tr.host(refusesToken), h)
	tr.lead("forever")
	tr.outwaitsRefusal(h, 130*time.Second)
}

// outwaitsRefusal lets a host stay down, and then wants the standby to lead.
func (tr *trial) outwaitsRefusal(h *host, down time.Duration) {
	if s := tr.hear(down); s.words != nil {
		tr.fatal("a standby says %q while only one of its nodes refuses it", s.words)
	}
	h.serveAgain()
	h.comeBack()
	tr.require("1", "granted")
}

// lockedOutStandby has never been served, and has the wrong secret. It must not wait for ever in silence.
func lockedOutStandby(tr *trial) {
	tr.start(tr.host(refusesToken), tr.host(refusesToken))
	tr.lead("forever")
	tr.require("1", "busy")
}

// yieldingCandidate waits in vain until its wait is over. A second one is cancelled between its two keys.
func yieldingCandidate(tr *trial) {
	h := tr.leadHost(func(c *visitor, r *wire.Request) bool {
		if !isAcquire(r) {
			return false
		}
		if r.Wait > 2000 {
			tr.fault("a candidate with a wait of 2 s waits for %d ms", r.Wait)
		}
		go func() {
			tr.pause(time.Duration(r.Wait) * time.Millisecond)
			c.send(wire.Reply{Op: wire.OpTimeout, Owner: r.Owner, Millis: 7000})
		}()
		return true
	})
	tr.start(h)
	tr.lead("2")
	tr.require("1", "timeout")

	h.serveAgain()
	seconds := h.intercept(once(secondKey))
	tr.write("lead 2 15 %d n", leaderSeconds)
	second := tr.receive(seconds, "the candidate does not ask for its second key")
	tr.write("cancel 2")
	tr.require("2", "cancelled")
	second.from.grant(second.Request)
	if !h.awaitFree(leadKey0) || !h.awaitFree(leadKey1) {
		tr.fault("a cancelled candidate keeps a key")
	}
}

// waitingLeader returns a host whose client leads, and its request for the next key.
func (tr *trial) waitingLeader() (*host, arrival) {
	h := tr.leadHost(grantsAll)
	nextKeys := h.intercept(once(nextKey))
	tr.start(h)
	tr.lead("15")
	tr.require("1", "granted")
	return h, tr.receive(nextKeys, "the leader does not ask for its next key")
}

// refusedLeader has a leader whose next key is refused by B, E and T. None of them is a gap. Its retry tells its age,
// which puts it before the candidates. At the end its key is taken away, and the release must say so.
func refusedLeader(tr *trial) {
	tr.leaderSeconds = 15
	h, next := tr.waitingLeader()
	retries := h.intercept(isAcquire)
	const stopped = "the leader does not ask again for its next key before its deadline"
	tr.pause(300 * time.Millisecond)
	next.from.send(busy(wire.BusyNoLeader, 0, next.Owner))
	next = tr.receive(retries, stopped)
	if h.count(&h.featurePings) > 0 && next.Age < 250 {
		tr.fault("the leader asks again with an age of %d ms, and so loses its place to the candidates", next.Age)
	}
	next.from.send(failure(wire.Indeterminate, next.Owner))
	next = tr.receive(retries, stopped)
	next.from.send(wire.Reply{Op: wire.OpTimeout, Owner: next.Owner})
	next = tr.receive(retries, stopped)
	next.from.grant(next.Request)
	tr.require("1", "until")
	if !h.awaitFree(otherKey(string(next.Key))) {
		tr.fault("the leader keeps its last key after it has got the next one")
	}
	h.change(func() { clear(h.held) })
	tr.write("release 1")
	tr.require("1", "not-held")
}

// resigningLeader ends its work while it waits for its next key, which is granted all the same.
func resigningLeader(tr *trial) {
	h, next := tr.waitingLeader()
	withdrawals := h.intercept(isWithdrawal)
	tr.write("release 1")
	withdrawal := tr.receive(withdrawals, "a leader that ends its work does not withdraw its request for the next key")
	next.from.grant(next.Request)
	withdrawal.from.grant(withdrawal.Request)
	tr.require("1", "released")
	if !h.awaitFree(leadKey0) || !h.awaitFree(leadKey1) {
		tr.fault("the client keeps a key after its lead")
	}
}
