package interop

import (
	"sync"
	"time"

	"ticketing.internal/wire"
)

// These cases have a release whose answer is late, lost or a refusal.

// delay is a script that holds back answers to releases. Like a real server, it answers the releases of each
// connection in order.
type delay struct {
	by      time.Duration // The answers leave this long after the first release.
	onlyOne bool          // Only the connection of the first release has to wait for its answers.
	moves   bool          // The first release gets an M, so that the client repeats it on another connection.
	busy    bool          // The first release has no effect, and its answer is B.

	mu        sync.Mutex
	addresses []*host // The server has these addresses if it moves.
	first     *visitor
	over      bool
	waiting   []heldAnswer
}

type heldAnswer struct {
	to    *visitor
	reply wire.Reply
}

// release carries out a release at once, and answers it when its time has come.
func (d *delay) release(c *visitor, r *wire.Request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	reply := wire.Reply{Op: wire.OpBusy, Code: uint16(wire.BusyOverloaded), Owner: r.Owner}
	if d.first != nil || !d.busy {
		reply = c.host.released(r)
	}
	if d.first == nil {
		d.first = c
		go d.end(c.host.trial)
		for _, other := range d.addresses {
			if other.addr != c.LocalAddr().String() {
				c.send(other.names(3))
			}
		}
	}
	if d.over || d.onlyOne && c != d.first {
		c.send(reply)
		return
	}
	d.waiting = append(d.waiting, heldAnswer{c, reply})
}

func (d *delay) end(tr *trial) {
	tr.pause(d.by)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.over = true
	for _, answer := range d.waiting {
		answer.to.send(answer.reply)
	}
}

// delayedRelease has a lock whose release is answered late. If forced, the lock was taken away before the release.
func delayedRelease(tr *trial, d *delay, forced bool) {
	h := tr.host(func(h *host) {
		h.answer = func(c *visitor, r *wire.Request) {
			if r.Op == wire.OpRelease {
				d.release(c, r)
				return
			}
			c.grant(r)
		}
	})
	if d.moves {
		d.addresses = []*host{h, h.alias()}
		tr.start(d.addresses...)
	} else {
		tr.start(h)
	}
	tr.acquire("1", 5, 30, "k")
	if tr.expect("1", testTime, "granted") == "" {
		return
	}
	if d.moves {
		h.awaitWelcomes(2)
		tr.pause(500 * time.Millisecond) // The client has taken the welcomes by then.
	}
	if !forced {
		tr.release(h, "1")
		return
	}
	h.change(func() { clear(h.held) })
	tr.write("release 1")
	tr.expect("1", testTime, "not-held")
}

// failedRelease carries out a release, and answers E. That attempt is lost, and explains the N to the next one.
// Then a lock is taken away, and the N to the first attempt says so.
func failedRelease(tr *trial) {
	h := tr.host()
	releases := h.intercept(isRelease)
	tr.start(h)
	tr.lock("1", "k")
	tr.write("release 1")
	first := tr.receive(releases, "the client does not release")
	h.released(first.Request)
	h.serveAgain()
	first.from.send(failure(wire.Indeterminate, first.Owner))
	tr.require("1", "released")

	tr.lock("2", "k")
	h.change(func() { clear(h.held) })
	tr.write("release 2")
	tr.require("2", "not-held")
}

// movedRelease has a leader that steps down, and never answers the release that it has read.
func movedRelease(tr *trial) {
	old, next := tr.host(), tr.host()
	tr.start(old)
	tr.lock("1", "k")
	next.change(func() { old.change(func() { next.held["k"] = old.held["k"] }) })
	releases := old.intercept(isRelease)
	tr.write("release 1")
	tr.receive(releases, "the client does not release")
	old.broadcast(next.names(3))
	tr.require("1", "released")
	if next.holds("k") {
		tr.fault("the client says that its lock is released, and has not told the new leader")
	}
}

// releaseWithoutServer has locks that outlive their connection. One release finds no server in its 5 s, and the other
// one finds the server when it has come back.
func releaseWithoutServer(tr *trial) {
	h := tr.host()
	tr.start(h)
	tr.lock("1", "first")
	tr.acquire("2", 15, 100, "second")
	tr.require("2", "granted")
	h.goDown()
	began := time.Now()
	tr.write("release 1")
	tr.require("1", "unconfirmed")
	if took := time.Since(began); took < 4500*time.Millisecond {
		tr.fault("the client gives a release up after %v; try for 5 s", took)
	}
	before := h.count(&h.welcomes)
	h.comeBack()
	h.awaitWelcomes(before + 1)
	if !h.holds("second") {
		tr.fault("the client gives a lock back while its holder believes in it")
	}
	tr.write("release 2")
	tr.require("2", "released")
}

// overtakenRelease has a repeated release that is carried out before the first one, which went to the leader before.
// The N comes 50 ms before the R. A busy machine can stretch that beyond the client's patience, so it has three
// chances.
func overtakenRelease(tr *trial) {
	h := tr.host()
	tr.start(h)
	for term, id := range []string{"1", "2", "3"} {
		tr.lock(id, id)
		releases := h.intercept(func(r *wire.Request) bool { return isRelease(r) && string(r.Key) == id })
		tr.write("release %s", id)
		first := tr.receive(releases, "the client does not release")
		h.broadcast(h.alias().names(uint64(term + 1)))
		second := first
		for second.from == first.from {
			second = tr.receive(releases, "the client does not repeat its release at the new leader")
		}
		released := h.released(second.Request)
		first.from.send(h.released(first.Request))
		tr.pause(50 * time.Millisecond)
		second.from.send(released)
		if tr.expect(id, testTime, "released", "not-held") != "not-held" {
			return
		}
	}
	tr.fault("the client says not-held, and does not wait 0.25 s for the R on its other connection")
}

// inexcusableRelease loses the answer to a release, twice. The N to the repeat comes after the deadline, and then from
// another domain. In both cases, the lock may have ended before the release.
func inexcusableRelease(tr *trial) {
	h := tr.host()
	releases := h.intercept(isRelease)
	tr.start(h)
	tr.lock("1", "second")
	tr.acquire("2", 15, 3, "first")
	tr.require("2", "granted")
	tr.write("release 2")
	tr.receive(releases, "the client does not release")
	h.change(func() {
		delete(h.held, "first")
		end := tr.end.Add(500 * time.Millisecond)
		h.answer = func(c *visitor, r *wire.Request) {
			tr.pause(time.Until(end))
			c.grant(r)
		}
	})
	h.drop()
	tr.require("2", "not-held", "unconfirmed", "ended")

	releases = h.intercept(func(r *wire.Request) bool { return isRelease(r) && string(r.Key) == "second" })
	tr.write("release 1")
	tr.receive(releases, "the client does not release")
	h.change(func() {
		h.answer = nil
		h.welcome.Domain[0]++
		clear(h.held)
	})
	h.drop()
	tr.require("1", "not-held", "unconfirmed")
}
