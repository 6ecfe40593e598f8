package interop

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"ticketing.internal/wire"
)

// These helpers let a case answer requests itself, one step after another.

// arrival is a request that the case has to answer.
type arrival struct {
	*wire.Request
	from *visitor
}

func isAcquire(r *wire.Request) bool    { return r.Op == wire.OpAcquire }
func isWithdrawal(r *wire.Request) bool { return r.Op == wire.OpRelease && r.Token == 0 }
func isRecall(r *wire.Request) bool     { return r.Op == wire.OpRelease && r.Token == wire.RecallToken }
func isRelease(r *wire.Request) bool {
	return r.Op == wire.OpRelease && !isWithdrawal(r) && !isRecall(r)
}

// intercept hands the matching requests to the case. The host answers the others as before.
func (h *host) intercept(matches func(*wire.Request) bool) <-chan arrival {
	arrivals := make(chan arrival, 1000)
	h.change(func() {
		before := h.answer
		if before == nil {
			before = (*visitor).grant
		}
		h.answer = func(c *visitor, r *wire.Request) {
			if matches(r) {
				arrivals <- arrival{r, c}
			} else {
				before(c, r)
			}
		}
	})
	return arrivals
}

// serveAgain ends all scripts of the host, which grants what it is asked for from then on.
func (h *host) serveAgain() { h.change(func() { h.answer = nil }) }

// receive returns the next request, and ends the case with a fault if none comes.
func (tr *trial) receive(arrivals <-chan arrival, otherwise string) arrival {
	select {
	case a := <-arrivals:
		return a
	case <-time.After(testTime):
		tr.fatal("%s", otherwise)
		return arrival{}
	}
}

// notAsked is the fault of a client that does not send its first acquire.
const notAsked = "the client does not ask a server that serves"

func busy(code wire.Busy, millis uint32, owner uint64) wire.Reply {
	return wire.Reply{Op: wire.OpBusy, Code: uint16(code), Millis: millis, Owner: owner}
}

func failure(code wire.Failure, owner uint64) wire.Reply {
	return wire.Reply{Op: wire.OpError, Code: uint16(code), Owner: owner, Text: []byte(code.String())}
}

// nobodyLeads is the M of a node that knows no leader.
func nobodyLeads(term uint64) wire.Reply { return wire.Reply{Op: wire.OpMoved, Token: term} }

// alias returns a second address of the host, for start.
func (h *host) alias() *host { return &host{addr: h.listen(anyPort)} }

// withOneWordSecret gives the client and a host a secret that can be a word of the line `open`.
func (tr *trial) withOneWordSecret() func(*host) {
	const secret = "a-secret-without-spaces"
	tr.environ = append(tr.environ, "TICKETING_TOKEN="+secret)
	return func(h *host) { h.token, h.newSecret = secret, secret }
}

// openSecondClient opens the client with the number 1, and reports whether the program is a driver, which can do so.
// It gets the variables of the trial, because a driver need not add those of its environment.
func (tr *trial) openSecondClient(h *host) bool {
	tr.write("open 1/o TICKETING_ADDRS=%s %s", h.addr, strings.Join(tr.environ, " "))
	return slices.Equal(tr.hear(testTime).words, []string{"1/o", "opened"})
}

func isDown(h *host) { h.down = true }

// goDown ends all connections, and each new one at once.
func (h *host) goDown() {
	h.change(func() { h.down = true })
	h.drop()
}

func (h *host) comeBack() { h.change(func() { h.down = false }) }

// broadcast sends replies on all connections that have passed their handshake.
func (h *host) broadcast(replies ...wire.Reply) {
	var all []*visitor
	h.change(func() {
		for c := range h.conns {
			if c.welcomed {
				all = append(all, c)
			}
		}
	})
	for _, c := range all {
		c.send(replies...)
	}
}

// count reads one of the host's counters.
func (h *host) count(counter *int) (n int) {
	h.change(func() { n = *counter })
	return n
}

// awaitWelcomes waits until the host has let so many connections in.
func (h *host) awaitWelcomes(n int) {
	h.until(func() bool { return h.count(&h.welcomes) >= n }, "the client does not connect to each of its addresses")
}

// isOpen reports whether the connection still lives, or its end is still being judged.
func (c *visitor) isOpen() (open bool) {
	c.host.change(func() { open = c.host.conns[c] })
	return open
}

// secondsIn returns the number at the start of words, or 0.
func secondsIn(words []string) (seconds float64) {
	if len(words) > 0 {
		seconds, _ = strconv.ParseFloat(words[0], 64)
	}
	return seconds
}
