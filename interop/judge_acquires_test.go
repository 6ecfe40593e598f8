package interop

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"ticketing.internal/wire"
)

// These cases follow an acquire through its retries, its withdrawal and its recall.

// repeatedBusy refuses an acquire nine times. The pauses double up to 1 s, and would outlast the wait without that
// limit. Then it refuses an acquire for all of its wait, after which the client knows that nothing was granted.
func repeatedBusy(tr *trial) {
	h := tr.host()
	acquires := h.intercept(isAcquire)
	tr.start(h)
	tr.acquire("1", 20, 30, "k")
	a := tr.receive(acquires, notAsked)
	var hasJitter bool
	for n := range 9 {
		refused := time.Now()
		a.from.send(busy(wire.BusyOverloaded, 0, a.Owner))
		a = tr.receive(acquires, "the client stops asking after some B, or its pauses grow beyond 1 s")
		want := min(50*time.Millisecond<<n, time.Second)
		after := time.Since(refused)
		hasJitter = hasJitter || (after-want).Abs() > 20*time.Millisecond
		if after < want/2-5*time.Millisecond { // Jitter may take half of it.
			tr.fault("the client asks again %v after B number %d; double the pause each time, to %v", after, n+1, want)
		}
	}
	if !hasJitter {
		tr.fault("the client's pauses after B have no jitter")
	}
	a.from.grant(a.Request)
	tr.require("1", "granted")

	h.change(func() {
		h.answer = func(c *visitor, r *wire.Request) { c.send(busy(wire.BusyRecovering, 0, r.Owner)) }
	})
	tr.acquire("2", 1, 30, "another")
	tr.require("2", "busy")
}

// busyElsewhere has a leader that shuts down, and advises a long pause. That pause is not for its successor.
func busyElsewhere(tr *trial) {
	draining, next := tr.host(), tr.host(isDown)
	acquires := draining.intercept(isAcquire)
	tr.start(draining, next)
	tr.acquire("1", 15, 30, "k")
	a := tr.receive(acquires, notAsked)
	a.from.send(busy(wire.BusyShuttingDown, 60_000, a.Owner))
	tr.pause(200 * time.Millisecond)
	draining.goDown()
	next.comeBack()
	if tr.expect("1", testTime, "granted") == "" {
		tr.fault("the client does not ask another node at once after B shutting_down")
	}
}

// malformed has a server that grants an acquire, and then says that it cannot trust the stream.
func malformed(tr *trial) {
	h := tr.host()
	acquires := h.intercept(isAcquire)
	tr.start(h)
	tr.acquire("1", 15, 30, "k")
	a := tr.receive(acquires, notAsked)
	h.granted(a.Request, 0)
	h.serveAgain()
	a.from.send(failure(wire.Malformed, 0))
	tr.pause(100 * time.Millisecond)
	a.from.Close()
	tr.require("1", "granted")
	tr.requireRecalled(a, "the client does not recall an acquire that was in flight at E malformed")
}

func (tr *trial) requireRecalled(a arrival, otherwise string) {
	tr.until(func() bool {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		return tr.recalled[a.Owner]
	}, otherwise)
}

// inFlightLimit has a server that allows two acquires on a connection, and answers the later one first.
func inFlightLimit(tr *trial) {
	const limit, all = 2, 7
	var arrived atomic.Int32
	tr.start(tr.host(func(h *host) {
		h.welcome.InFlight = limit
		h.answer = func(c *visitor, r *wire.Request) {
			tr.mu.Lock()
			inFlight := len(c.waiting)
			tr.mu.Unlock()
			if inFlight > limit {
				tr.fault("the client has %d acquires in flight on a connection that allows %d", inFlight, limit)
			}
			if want := fmt.Sprint("k", r.Lease/1000); isAcquire(r) && string(r.Key) != want {
				tr.fault("the client asks for %s with the lease of %s", r.Key, want)
			}
			grant := h.granted(r, 0)
			go func() {
				tr.pause(time.Duration(100+300*(arrived.Add(1)%2)) * time.Millisecond)
				c.send(grant)
			}()
		}
	}))
	for lease := 30; lease < 30+all; lease++ {
		tr.acquire(fmt.Sprint(lease), 15, lease, fmt.Sprint("k", lease))
	}
	for range all {
		if s := tr.hear(testTime); len(s.words) < 2 || s.words[1] != "granted" {
			tr.fatal("the client says %q; want each acquire granted as soon as the connection has room", s.words)
		}
	}
}

// busyRecall refuses a recall twice. Until the recall is answered, a new acquire might wait for the lost grant.
func busyRecall(tr *trial) {
	h := tr.host()
	acquires, recalls := h.intercept(isAcquire), h.intercept(isRecall)
	tr.start(h)
	tr.acquire("1", 15, 30, "k")
	a := tr.receive(acquires, notAsked)
	h.granted(a.Request, 0)
	a.from.send(failure(wire.Indeterminate, a.Owner))
	for range 2 {
		recall := tr.receive(recalls, "the client does not recall an acquire until that is answered R or N")
		recall.from.send(busy(wire.BusyOverloaded, 200, recall.Owner))
	}
	recall := tr.receive(recalls, "the client does not repeat a recall that got B")
	if len(acquires) > 0 {
		tr.fatal("the client asks again before its recall is answered R or N")
	}
	h.serveAgain()
	recall.from.grant(recall.Request)
	tr.require("1", "granted")
}

// goneAfterAcquire has a server that grants an acquire, and is gone for longer than a release is tried.
func goneAfterAcquire(tr *trial) {
	h := tr.host()
	tr.start(h)
	tr.lock("1", "first")
	acquires := h.intercept(isAcquire)
	tr.acquire("2", 2, 100, "k")
	h.granted(tr.receive(acquires, notAsked).Request, 0)
	h.goDown()
	if left := tr.require("2", "unknown"); secondsIn(left) < 80 {
		tr.fault("the client says that a lost grant with a lease of 100 s stands for only %q s", left)
	}
	tr.pause(6 * time.Second)
	h.comeBack()
	tr.until(func() bool { return !h.holds("k") }, "the client gives a recall up while the lease may still run")
}

// answeredAfterCancel has answers that cross the withdrawal: a grant, E indeterminate, and B.
func answeredAfterCancel(tr *trial) {
	h := tr.host()
	acquires, withdrawals := h.intercept(isAcquire), h.intercept(isWithdrawal)
	tr.start(h)
	for _, id := range []string{"A", "E", "B"} {
		tr.acquire(id, 30, 200, id)
		a := tr.receive(acquires, notAsked)
		tr.write("cancel %s", id)
		tr.require(id, "cancelled")
		w := tr.receive(withdrawals, "the acquire that nobody waits for is not withdrawn")
		if w.from != a.from || w.Owner != a.Owner {
			tr.fatal("the withdrawal does not have the connection and the owner of its acquire")
		}
		answer := busy(wire.BusyOverloaded, 0, a.Owner)
		if id != "B" {
			answer = h.granted(a.Request, 0)
		}
		if id == "E" {
			answer = failure(wire.Indeterminate, a.Owner)
		}
		a.from.send(answer, h.released(w.Request))
		tr.until(func() bool { return !h.holds(id) }, "the client keeps the grant of a cancelled acquire after "+id)
	}
	if tr.pause(time.Second); len(acquires) > 0 {
		tr.fault("the client asks again for an acquire that was cancelled")
	}
}

// grantAfterClose has a grant that is on its way while the client closes. A client that tells its caller that nothing
// was granted must stay for the answer, and give the grant back. One that hangs up at once must say "unknown".
func grantAfterClose(tr *trial) {
	h := tr.host(tr.withOneWordSecret())
	acquires, withdrawals := h.intercept(isAcquire), h.intercept(isWithdrawal)
	tr.start(h)
	isDriver := tr.openSecondClient(h)
	tr.acquire("1/a", 60, 200, "k")
	a := tr.receive(acquires, notAsked)
	grant := h.granted(a.Request, 0)
	if isDriver {
		tr.write("close 1/c")
	} else {
		tr.stdin.Close()
	}
	var saidUnknown bool
	tr.until(func() bool {
		saidUnknown = saidUnknown || slices.Contains(tr.hear(10*time.Millisecond).words, "unknown")
		return len(withdrawals) > 0 || saidUnknown && !a.from.isOpen()
	}, "the client closes, and neither withdraws its acquire nor says that the outcome is unknown")
	if len(withdrawals) == 0 {
		return
	}
	w := <-withdrawals
	tr.pause(200 * time.Millisecond)
	a.from.send(grant, h.released(w.Request))
	tr.until(func() bool { return !h.holds("k") }, "the client closes, and keeps a grant that crosses its withdrawal")
}

// neverSent has acquires that end while no server is there. Nothing may be asked for them later.
func neverSent(tr *trial) {
	h := tr.host(isDown, func(h *host) {
		h.answer = func(c *visitor, r *wire.Request) {
			switch {
			case isAcquire(r) && string(r.Key) != "k":
				tr.fault("the client sends an acquire after it has told its caller %q", r.Key)
			case isAcquire(r) && r.Wait != 0:
				tr.fault("the client sends an acquire with wait 0 as one that waits for %d ms", r.Wait)
			}
			c.grant(r)
		}
	})
	tr.start(h)
	tr.acquire("1", 30, 30, "cancelled")
	tr.acquire("2", 1, 30, "busy")
	tr.require("2", "busy")
	tr.write("cancel 1")
	tr.require("1", "cancelled")
	h.comeBack()
	h.awaitWelcomes(1)
	tr.acquire("3", 0, 30, "k")
	tr.require("3", "granted", "busy")
	tr.pause(500 * time.Millisecond)
}

// stuckWithdrawal has a grant that is stuck at a leader that steps down, and then answers nothing but pings.
func stuckWithdrawal(tr *trial) {
	h := tr.host()
	acquires, recalls := h.intercept(isAcquire), h.intercept(isRecall)
	h.intercept(isWithdrawal)
	tr.start(h)
	tr.acquire("1", 60, 200, "k")
	h.granted(tr.receive(acquires, notAsked).Request, 0)
	cancelled := time.Now()
	tr.write("cancel 1")
	tr.require("1", "cancelled")
	h.broadcast(h.alias().names(3))
	tr.receive(recalls, "a withdrawal has no answer, and the client does not recall the acquire at the new leader")
	if after := time.Since(cancelled); after < 900*time.Millisecond || after > 9*time.Second {
		tr.fault("the client recalls an acquire %v after its withdrawal; want 1 s", after)
	}
}

// orderOfWaiters has five waiters for one key when the cluster changes its leader. Their leases tell them apart.
func orderOfWaiters(tr *trial) {
	old, next := tr.host(), tr.host()
	acquires, retries := old.intercept(isAcquire), next.intercept(isAcquire)
	tr.start(old)
	var waiters []arrival
	for n := range 5 {
		tr.acquire(fmt.Sprint(n), 60, 30+n, "k")
		waiters = append(waiters, tr.receive(acquires, notAsked))
		tr.pause(20 * time.Millisecond)
	}
	if old.count(&old.featurePings) == 0 {
		return // This client tells no ages, and its waiters lose their places.
	}
	old.change(func() { old.welcome.Role, old.welcome.Leader = wire.RoleNotLeader, []byte(next.addr) })
	old.broadcast(next.names(3))
	refusals := map[*visitor][]wire.Reply{}
	for _, w := range slices.Backward(waiters) {
		refusals[w.from] = append(refusals[w.from], busy(wire.BusyNotLeader, 0, w.Owner))
	}
	for c, replies := range refusals {
		c.send(replies...)
	}
	var last arrival
	for n, w := range waiters {
		retry := tr.receive(retries, "the client does not ask the new leader for each of its waiters")
		switch {
		case retry.Lease != w.Lease:
			tr.fatal("the client does not send its retries in the order in which they were first made")
		case n > 0 && retry.from != last.from:
			tr.fatal("the client sends its retries on several connections, where they may overtake each other")
		case n > 0 && retry.Age > last.Age:
			tr.fatal("a later waiter tells a higher age, and so overtakes the one before it")
		}
		last = retry
	}
}
