package client

import (
	"errors"
	"time"

	"ticketing.internal/wire"
)

// A change of leader displaces all waiters of a Broker at once, and each caller asks again in its own goroutine. Ages
// cannot order acquires that were made in the same millisecond, and a free key goes to the first that arrives. So the
// Broker parks these retries until all are back, and sends them together, in the order in which they were first made.

// regroupPatience is how long retries wait for the others of their group, once a node serves.
const regroupPatience = 100 * time.Millisecond

// regrouping is the present group of displaced acquires. It is guarded by b.mu.
type regrouping struct {
	number uint64        // of the group, from 1
	away   int           // its acquires whose callers have neither asked again nor given up
	until  time.Duration // when the others are sent without them; 0: none is parked for it yet
}

// next ends the group.
func (g *regrouping) next() { *g = regrouping{number: g.number + 1} }

// groupOf returns where err notes the group of its acquire, or nil if a change of leader is not a cause of such errors.
func groupOf(err error) *uint64 {
	switch err := err.(type) {
	case *IndeterminateError:
		return &err.group
	case *BusyError:
		switch err.Code {
		case wire.BusyNoLeader, wire.BusyNotLeader, wire.BusyShuttingDown, wire.BusyRecovering:
			return &err.group
		}
	}
	return nil
}

// displace notes that c has failed with err, if its caller is going to ask again. b.mu is held.
func (b *Broker) displace(c *call, err error) {
	if !c.retries || b.closed {
		return
	}
	if group := groupOf(err); group != nil && c.keepsPlace() {
		*group = b.group.number
		b.group.away++
	}
	if c.resume != nil && (errors.Is(err, ErrBusy) || errors.Is(err, ErrIndeterminate)) {
		b.resumed.Go(c.resume)
	}
}

// rejoin notes that an acquire of that group has been made again, or given up. b.mu is held.
func (b *Broker) rejoin(group uint64, now time.Duration) {
	if group != b.group.number {
		return
	}
	if b.group.away--; b.group.away == 0 {
		b.group.next()
		b.unparkAcquires(now)
	}
}

// leaveGroup notes that a caller does not ask again.
func (b *Broker) leaveGroup(t *terms) {
	if t.group != 0 {
		b.mu.Lock()
		defer b.unlock()
		b.rejoin(t.group, b.sys.clock.Now())
	}
}

// waitsForGroup reports whether c is to be parked until the displaced acquires are back. b.mu is held.
func (b *Broker) waitsForGroup(c *call, now time.Duration) bool {
	g := &b.group
	if g.away == 0 || !c.inOrder || !c.keepsPlace() {
		return false
	}
	if g.until == 0 {
		g.until = now + regroupPatience
		b.sweepBy(g.until)
	}
	return c.waitUntil > g.until
}

// sweepGroup sends the retries that have waited long enough for the others. b.mu is held.
func (b *Broker) sweepGroup(now time.Duration) {
	switch g := &b.group; {
	case g.until == 0:
	case now < g.until:
		b.sweepBy(g.until)
	default:
		g.next()
		b.unparkAcquires(now)
	}
}

// orderedRoute returns the session of acquires that keep their order: the oldest, also while it is stuck, unless its
// node has just refused c. There is a route. b.mu is held.
func (b *Broker) orderedRoute(c *call) *session {
	for _, s := range b.routes {
		if s.peer.addr != c.refuser {
			return s
		}
	}
	return b.routes[0]
}
