package requests

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// sweepBusy is the longest time between two sweeps while acquires are under way, whose connection may get stuck.
const sweepBusy = time.Second

// Why an acquire has failed on a connection that lives.
var (
	errSilence = fmt.Errorf("no reply by %v after the end of the wait", replyPatience)
	errStuck   = errors.New("the connection takes no more bytes")
)

// sweep ends the acquires whose time is up.
func (a *Acquires) sweep(now time.Duration) {
	for _, link := range a.Router.Links() {
		if s := SessionOf(link); s.Reason() == nil {
			a.sweepSession(s, now)
		}
	}
	a.sweepGroup(now)
	// The first dial of a new client may take longer than a short wait, which must not fare worse than a wait of 0.
	isFirstDial := now < a.created+a.TryFor && a.Router.AwaitsFirstDial()
	if len(a.parked) > 0 && isFirstDial {
		a.Schedule.SweepBy(now + MinPause)
	} else {
		a.parked = a.expire(a.parked, now, a.Router.Obstacles)
	}
}

func (a *Acquires) sweepSession(s *Session, now time.Duration) {
	if len(s.calls) > 0 {
		a.Schedule.SweepBy(now + sweepBusy)
	}
	if s.Stuck(now) {
		s.acquireQueue = a.expire(s.acquireQueue, now, func() error { return errStuck })
	}
	for _, c := range s.calls {
		due := max(c.replyBy, s.Reprieve())
		switch {
		case c.queued:
		case c.abandoned:
			a.maybeRecallWithdrawn(c, now)
		case now < due:
			a.Schedule.SweepBy(due)
		default:
			a.stopWaiting(c, a.indeterminate(c, errSilence), now)
		}
	}
}

// expire fails the acquires of a queue that were not sent by their waitUntil, and returns the others.
func (a *Acquires) expire(queue []*Call, now time.Duration, why func() error) []*Call {
	return slices.DeleteFunc(queue, func(c *Call) bool {
		if !c.abandoned && now < c.waitUntil {
			a.Schedule.SweepBy(c.waitUntil)
			return false
		}
		if c.session != nil {
			c.session.remove(c)
		}
		a.handBack(c, Unreached(c.Key, why()))
		return true
	})
}
