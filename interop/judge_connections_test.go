package interop

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"ticketing.internal/wire"
)

// These cases are about making a connection, and keeping it alive.

// forgedProofs has servers whose proofs are nearly right, and one that only names a leader.
func forgedProofs(tr *trial) {
	forger := func(forge func(*wire.Welcome, *wire.Hello)) *host {
		return tr.host(func(h *host) { h.forge = forge })
	}
	named := tr.untouched("the client follows the welcome of a server whose proof is wrong")
	tr.start(
		forger(func(w *wire.Welcome, _ *wire.Hello) { w.Proof[0] ^= 0x80 }),
		forger(func(w *wire.Welcome, _ *wire.Hello) { w.Proof[len(w.Proof)-1] ^= 1 }),
		forger(func(w *wire.Welcome, hello *wire.Hello) { w.Proof = hello.Proof }),
		forger(func(w *wire.Welcome, _ *wire.Hello) {
			clear(w.Proof[:])
			w.Role, w.Leader = wire.RoleNotLeader, []byte(named.addr)
		}),
	)
	tr.acquire("1", 3, 30, "k")
	tr.require("1", "busy")
}

// falseCertificates has three servers that know the secret. One has a certificate of another authority, one is dialled
// by an address that its certificate does not name, and one speaks no TLS.
func falseCertificates(tr *trial) {
	foreign := tr.host(tr.certified())
	foreign.addr = strings.Replace(foreign.addr, "127.0.0.1", "localhost", 1)
	misnamed := tr.host(tr.certified()) // The client trusts only the authority that is named last.
	plain := tr.host(func(h *host) {
		h.beforeGreeting = func(c *visitor) bool {
			c.Write(wire.AppendGreeting(nil, []byte(strings.Repeat("A", 43))))
			if first, err := c.in.ReadByte(); err == nil && first == 1 {
				tr.fault("the client falls back from TLS to plaintext")
			}
			return false
		}
	})
	tr.start(foreign, misnamed, plain)
	tr.acquire("1", 3, 30, "k")
	tr.expect("1", testTime, "busy")
	if foreign.count(&foreign.welcomes) > 0 {
		tr.fault("the client accepts a certificate of an authority that it does not trust")
	}
	if misnamed.count(&misnamed.welcomes) > 0 {
		tr.fault("the client accepts a certificate for another name")
	}
}

// partialRefusal has a node with another secret, and one that comes up later.
func partialRefusal(tr *trial) {
	refusing, late := tr.host(refusesToken), tr.host(isDown)
	tr.start(refusing, late)
	tr.acquire("1", 15, 30, "k")
	tr.pause(2 * time.Second)
	late.comeBack()
	tr.require("1", "granted")
}

// turnedAway has a server that has no room, and then no cluster. Both pass, so the client dials again. A server that
// does not speak the client's version gets no request.
func turnedAway(tr *trial) {
	var greeted atomic.Int32
	h := tr.host(func(h *host) {
		h.turnsAway = wire.NoCluster
		h.beforeGreeting = func(c *visitor) bool {
			if greeted.Add(1) > 2 {
				return true
			}
			c.Write([]byte("Etoo_many_connections\n"))
			return false
		}
	})
	tr.start(h)
	tr.acquire("1", 15, 30, "k")
	tr.until(func() bool { return greeted.Load() > 5 }, "the client does not dial again after it was turned away")
	h.change(func() { h.turnsAway = 0 })
	tr.require("1", "granted")
	tr.release(h, "1")

	h.change(func() { h.turnsAway = wire.UnsupportedVersion })
	dials := h.count(&h.dials)
	h.drop()
	tr.until(func() bool { return h.count(&h.dials) > dials+1 }, "the client does not reconnect")
	tr.acquire("2", 1, 30, "k")
	tr.require("2", "busy", "unknown") // It is unknown if the client had not seen the end of a second connection.
}

// dribble has nodes whose frames arrive in pieces: a welcome and an M with an address, an A, and an E with a reason.
func dribble(tr *trial) {
	leader := tr.host()
	deposed := tr.redirecting(leader.names(3))
	first := tr.notLeading(deposed.addr)
	for _, h := range []*host{first, deposed, leader} {
		h.change(func() { h.dribbles = true })
	}
	tr.start(first)
	tr.lock("1", "k")
	acquires := leader.intercept(isAcquire)
	tr.acquire("2", 15, 30, "refused")
	a := tr.receive(acquires, notAsked)
	a.from.send(failure(wire.InvalidKey, a.Owner))
	tr.require("2", "invalid")
	tr.release(leader, "1")
}

// silentGreeting has a server that never greets its first connections, and takes 1.5 s to greet the later ones.
func silentGreeting(tr *trial) {
	var first atomic.Pointer[time.Time]
	tr.start(tr.host(func(h *host) {
		h.beforeGreeting = func(c *visitor) bool {
			first.CompareAndSwap(nil, new(time.Now()))
			if time.Since(*first.Load()) < 2*time.Second {
				c.in.Peek(1) // This returns when the client hangs up.
				return false
			}
			tr.pause(1500 * time.Millisecond)
			return true
		}
	}))
	tr.acquire("1", 18, 30, "k")
	if tr.expect("1", testTime, "granted") == "" {
		tr.fault("the client does not give a handshake 5 s, and then dial again")
	}
}

// flappingServer ends each connection right after its welcome. The pauses between the dials double up to 3.2 s. Without
// that limit, one of them would be longer than 6.4 s before this case ends.
func flappingServer(tr *trial) {
	const lasts, longestPause, mostDials = 20 * time.Second, 6200 * time.Millisecond, 40
	dialled := make(chan bool, 1)
	h := tr.host(func(h *host) {
		h.beforeGreeting = func(*visitor) bool {
			h.change(func() { h.cut = cut{"welcome", 4} })
			select {
			case dialled <- true:
			default:
			}
			return true
		}
	})
	tr.start(h)
	tr.acquire("1", 60, 30, "k")
	tr.await(dialled, "the client does not dial")
	exactPauses := 0
	for end := time.After(lasts); ; {
		began := time.Now()
		select {
		case <-dialled:
			if (time.Since(began) - 3200*time.Millisecond).Abs() < 20*time.Millisecond {
				exactPauses++
			}
		case <-time.After(longestPause):
			if h.isConnected() { // Of two connections that came together, only one was ended.
				h.drop()
				continue
			}
			tr.fatal("the client has not dialled for %v; the longest pause is 3.2 s", longestPause)
		case <-end:
			if exactPauses >= 4 {
				tr.fault("the client's pauses between dials have no jitter")
			}
			// With the shortest jitter, a client that keeps two connections makes 34 dials.
			if dials := h.count(&h.dials); dials > mostDials {
				tr.fault("the client dials a server that hangs up at once %d times in %v", dials, lasts)
			}
			return
		}
	}
}

func (h *host) isConnected() (connected bool) {
	h.change(func() { connected = len(h.conns) > 0 })
	return connected
}

// longQueue has a grant after 16 s in the queue. Only pongs show meanwhile that the server lives, and only the ms of
// the A show that the lease of 5 s is not over.
func longQueue(tr *trial) {
	const queued = 16 * time.Second
	h := tr.host()
	tr.start(h)
	tr.lock("1", "first") // With a connection that is open already, the margin of the deadline can be seen.
	acquires := h.intercept(isAcquire)
	tr.acquire("2", 60, 5, "k")
	a := tr.receive(acquires, notAsked)
	grant := h.granted(a.Request, uint32(queued.Milliseconds()))
	tr.pause(queued)
	if !a.from.isOpen() {
		tr.fatal("the client closes a connection whose pings are answered")
	}
	a.from.send(grant)
	tr.require("2", "granted")
	if pings := h.count(&h.pings); pings > 12 {
		tr.fault("the client pings %d times in %v; ping after 5 s of silence", pings, queued)
	}
}

// oneWayTraffic has a client that reads and has nothing to send, and then one that sends and gets nothing to read.
// Without a ping, the server would close the first connection, and the client the second.
func oneWayTraffic(tr *trial) {
	h := tr.host()
	tr.start(h)
	tr.lock("1", "k")
	tr.awaitPing(h, "reads, and sends nothing", func(int) { h.broadcast(h.names(1)) })
	h.intercept(isAcquire)
	tr.awaitPing(h, "sends, and reads nothing", func(n int) {
		id := fmt.Sprint("waiter-", n)
		tr.acquire(id, 60, 30, id)
	})
}

// awaitPing calls traffic once a second until the client pings, which is due after 5 s.
func (tr *trial) awaitPing(h *host, while string, traffic func(n int)) {
	before := h.count(&h.pings)
	for n := 0; h.count(&h.pings) == before; n++ {
		if n == 12 {
			tr.fatal("the client does not ping for 12 s while it %s", while)
		}
		traffic(n)
		tr.pause(time.Second)
	}
}
