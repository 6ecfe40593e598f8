package requests

import (
	"time"

	"ticketing.internal/client/internal/failure"
	"ticketing.internal/wire"
)

// A change of leader displaces all waiters of a client at once, and each caller asks again in its own goroutine. Ages
// cannot order acquires that were made in the same millisecond, and a free key goes to the first that arrives. So the
// client parks these retries until all are back, and sends them together, in the order in which they were first made.

// regroupPatience is how long retries wait for the others of their group, once a node serves.
const regroupPatience = 100 * time.Millisecond

// regrouping is the present group of displaced acquires.
type regrouping struct {
	number uint64        // Groups are numbered from 1.
	away   int           // away counts the acquires whose callers have neither asked again nor given up.
	until  time.Duration // The parked acquires are sent at this time, even if some are away. It is 0 without any.
}

// next ends the group.
func (g *regrouping) next() { *g = regrouping{number: g.number + 1} }

// LeaveGroup notes that a caller does not ask again. It takes the mutex.
func (a *Acquires) LeaveGroup(t *Terms) {
	if t.group != 0 {
		a.Mutex.Lock()
		defer a.Mutex.Unlock()
		a.rejoin(t.group, a.Clock.Now())
	}
}

// mayBeFailover reports whether a change of leader causes such refusals.
func (r *Refusal) mayBeFailover() bool {
	switch r.Code {
	case wire.BusyNoLeader, wire.BusyNotLeader, wire.BusyShuttingDown, wire.BusyRecovering:
		return true
	}
	return r.Kind == failure.ErrIndeterminate
}

// displace notes that c was refused, if its caller is going to ask again.
func (a *Acquires) displace(c *Call, r *Refusal) {
	if !c.Retries || a.closed || r.Kind == failure.ErrTimeout {
		return
	}
	if r.mayBeFailover() && c.keepsPlace() {
		r.group = a.group.number
		a.group.away++
	}
	if c.Resume != nil {
		a.resumed.Go(c.Resume)
	}
}

// rejoin notes that an acquire of that group has been made again, or given up.
func (a *Acquires) rejoin(group uint64, now time.Duration) {
	if group != a.group.number {
		return
	}
	a.group.away--
	if a.group.away == 0 {
		a.group.next()
		a.unpark(now)
	}
}

// waitsForGroup reports whether c is to be parked until the displaced acquires are back.
func (a *Acquires) waitsForGroup(c *Call, now time.Duration) bool {
	g := &a.group
	if g.away == 0 || !c.InOrder || !c.keepsPlace() {
		return false
	}
	if g.until == 0 {
		g.until = now + regroupPatience
		a.Schedule.SweepBy(g.until)
	}
	return c.waitUntil > g.until
}

// sweepGroup sends the retries that have waited long enough for the others.
func (a *Acquires) sweepGroup(now time.Duration) {
	switch g := &a.group; {
	case g.until == 0:
	case now < g.until:
		a.Schedule.SweepBy(g.until)
	default:
		g.next()
		a.unpark(now)
	}
}
