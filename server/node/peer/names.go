package peer

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"ticketing.internal/lock"
)

const (
	// lookupLimit is how long a lookup may run, whether or not a call still waits for it. A resolver loses 5 s on each
	// of its servers that is silent.
	lookupLimit = 30 * time.Second
	// freshWait is how long after its start a lookup is waited for, if the name has addresses from an earlier one.
	freshWait = 500 * time.Millisecond
	// mostNames is how many names are remembered. The one that was used longest ago is forgotten first.
	mostNames = 64
)

var errLookupRuns = errors.New("the lookup of its name has not ended yet")

// name is a peer address and what it was resolved to last. One lookup runs at a time, and all calls share it. When it
// fails or is slow they use the last addresses. That is safe, because the handshake shows who answers there.
type name struct {
	addr    string           // host:port
	host    string           // as a certificate must name it
	where   []netip.AddrPort // nil until a lookup has succeeded
	reached netip.AddrPort   // where a member was found last; zero: none was
	origin  netip.AddrPort   // the name's port on the machine that a member has connected from; zero: not known
	failing bool             // the last lookup failed, and the log has said so

	running bool
	began   int64   // mono ns at which the running lookup began
	waiting []*call // for the running lookup, each until its own time
}

// resolve has c go on when its name is resolved.
func (t *Transport) resolve(now lock.Time, c *call) {
	n := t.name(c.target.Addr)
	if !n.running {
		n.running, n.began = true, now.Mono
		t.world.Resolve(n.addr, lookupLimit, func(now lock.Time, host string, where []netip.AddrPort, err error) {
			t.resolved(now, n, host, where, err)
		})
	}
	t.noteOrigin(n)
	c.until = now.Mono + int64(c.limit)
	if n.hasFallback() {
		c.until = n.began + int64(freshWait)
	}
	n.waiting = append(n.waiting, c)
	t.wakeBy(c.until)
}

// noteOrigin notes where the member at n has connected from, if it has. It may listen there too.
func (t *Transport) noteOrigin(n *name) {
	host, portText, _ := strings.Cut(n.addr, ":") // a name has no colon
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return
	}
	for _, c := range t.conns {
		if d := t.dialerOf(c.intro().Sender); c.letIn && d != nil && d.target.Addr == n.addr {
			n.host, n.origin = host, netip.AddrPortFrom(c.intro().remote.Addr(), uint16(port))
		}
	}
}

func (n *name) hasFallback() bool { return n.where != nil || n.origin.IsValid() }

// name returns the entry of addr, and makes it the one used last.
func (t *Transport) name(addr string) *name {
	n := &name{addr: addr}
	i := slices.IndexFunc(t.names, func(known *name) bool { return known.addr == addr })
	if i >= 0 {
		n = t.names[i]
	} else if len(t.names) >= mostNames {
		i = slices.IndexFunc(t.names, func(known *name) bool { return !known.running })
	}
	if i >= 0 {
		t.names = slices.Delete(t.names, i, i+1)
	}
	t.names = append(t.names, n)
	return n
}

// resolved takes the outcome of a lookup.
func (t *Transport) resolved(now lock.Time, n *name, host string, where []netip.AddrPort, err error) {
	if t.closed {
		return
	}
	switch {
	case err == nil:
		n.host, n.where, n.failing = host, where, false
	case n.hasFallback() && !n.failing:
		n.failing = true
		t.log.Warn("the name of another node cannot be resolved: using its last address", "peer", n.addr, "why", err)
	}
	n.running = false
	n.release(now, lock.Never, err)
}

// release lets the calls go on whose wait ends by the time due, in mono ns. err is why there is no fresh answer.
func (n *name) release(now lock.Time, due int64, err error) {
	var ready []*call
	n.waiting = slices.DeleteFunc(n.waiting, func(c *call) bool {
		if c.until <= due {
			ready = append(ready, c)
		}
		return c.until <= due
	})
	for _, c := range ready {
		c.guessed = n.where == nil
		switch {
		case c.done == nil:
		case err == nil:
			c.connect(now, n.host, n.where)
		case !n.hasFallback():
			c.end(now, nil, err)
		default:
			c.connect(now, n.host, n.fallback(c.t.random))
		}
	}
}

// fallback returns the addresses to try without a fresh answer. The last answer may have been wrong, and the member may
// have moved. So they include where it was found last, and where it has connected from. The order is random: a call
// ends at the first node that answers.
func (n *name) fallback(random *rand.Rand) []netip.AddrPort {
	where := slices.Clone(n.where)
	for _, at := range []netip.AddrPort{n.reached, n.origin} {
		if at.IsValid() && !slices.Contains(where, at) {
			where = append(where, at)
		}
	}
	random.Shuffle(len(where), func(i, j int) { where[i], where[j] = where[j], where[i] })
	return where
}
