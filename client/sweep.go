package client

import (
	"container/heap"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	// sweepInterval is the longest time between two sweeps. Everything that begins without a call of sweepBy falls
	// due no sooner than a ping, so no sweep comes too late for it.
	sweepInterval = pingAfter
	// sweepBusy is the same while acquires are under way, whose connection may get stuck.
	sweepBusy = time.Second
)

// never is a time that does not come.
const never time.Duration = math.MaxInt64

// ring is called when the alarm rings, or too early: everything that a Broker does because time has passed.
func (b *Broker) ring() {
	b.mu.Lock()
	defer b.unlock()
	if b.closed {
		return
	}
	now := b.sys.clock.Now()
	stalled := now-b.wakeAt > stallNotice
	b.wakeAt = never
	for len(b.open) > 0 && b.open[0].release.deadline <= now {
		heap.Pop(&b.open).(*Ticket).endContexts(ErrLeaseEnded)
	}
	if len(b.open) > 0 {
		b.wakeBy(b.open[0].release.deadline)
	}
	if now >= b.sweepAt {
		b.sweep(now, stalled)
	}
	b.wakeBy(b.sweepAt)
}

// wakeBy makes sure that the alarm rings by at. b.mu is held.
func (b *Broker) wakeBy(at time.Duration) {
	if at < b.wakeAt && !b.closed {
		b.wakeAt = max(at, b.sys.clock.Now())
		b.alarm.Set(at)
	}
}

// sweepBy makes sure that there is a sweep by at. b.mu is held.
func (b *Broker) sweepBy(at time.Duration) {
	b.sweepAt = min(b.sweepAt, at)
	b.wakeBy(at)
}

// sweep does what is due, and has the alarm ring for the rest. stalled says that it is late: this process or its
// machine stood still, and what the servers sent meanwhile may not have been read yet. b.mu is held.
func (b *Broker) sweep(now time.Duration, stalled bool) {
	b.sweepAt = now + sweepInterval
	for _, s := range b.sessions {
		if stalled {
			s.reprieve = now + afterStall
		}
		s.sweep(now)
	}
	b.unreleased.prune(now)
	b.sweepGroup(now)
	if len(b.parked) > 0 && b.firstDialPending(now) {
		b.sweepBy(now + minPause)
	} else {
		b.parked = b.expire(b.parked, now, b.obstacles)
	}
	b.sweepReleases(now)
	switch due := max(b.hinted, b.lastServed) + hintPatience; {
	case len(b.routes) > 0:
	case b.leader == "":
		b.lookElsewhere(now)
	case now < due:
		b.sweepBy(due)
	default:
		b.askAgain()
	}
}

// firstDialPending reports whether a new Broker still waits for the outcome of its first dial to some address. That may
// take longer than a short wait, which must not fare worse than a wait of 0. b.mu is held.
func (b *Broker) firstDialPending(now time.Duration) bool {
	pending := func(p *peer) bool { return p.session == nil && p.err == nil }
	return now < b.created+b.set.TryFor && slices.ContainsFunc(b.peers, pending)
}

// sweep judges one session and its acquires. b.mu is held.
func (s *session) sweep(now time.Duration) {
	if s.deposed() {
		due := max(s.b.hinted+deposedPatience, s.reprieve)
		if now >= due {
			s.end(fmt.Errorf("%s leads in a later term, and nothing was heard of this node since", s.b.leader))
			return
		}
		s.b.sweepBy(due)
	}
	dead := max(s.read+deadAfter, s.reprieve)
	if now >= dead {
		s.end(errors.New("nothing was heard from the server for 15 s"))
		return
	}
	quiet := min(s.wrote, max(s.read, s.pinged))
	if now >= quiet+pingAfter {
		s.ping(now)
		quiet = now
	}
	s.b.sweepBy(min(dead, quiet+pingAfter))

	if len(s.calls) > 0 {
		s.b.sweepBy(now + sweepBusy)
	}
	if s.stuck(now) {
		s.acquireQueue = s.b.expire(s.acquireQueue, now, func() error { return errors.New("the connection takes no more bytes") })
	} else if len(s.acquireQueue) > 0 && s.awaitsFeatures(s.acquireQueue[0]) {
		s.acquireQueue = s.b.expire(s.acquireQueue, now, func() error { return errors.New("a ping has no answer") })
		s.flushSoon()
	}
	for _, c := range s.calls {
		due := max(c.replyBy, s.reprieve)
		switch {
		case c.queued:
		case c.abandoned:
			s.recallWithdrawn(c, now)
		case now < due:
			s.b.sweepBy(due)
		default:
			s.giveUpReply(c, now)
		}
	}
}

// giveUpReply tells a caller that no answer came. An abandoned copy of the call stays in the table, for a grant that may
// still arrive. b.mu is held.
func (s *session) giveUpReply(c *call, now time.Duration) {
	orphan := *c
	orphan.waiter = newWaiter()
	orphan.abandoned = true
	s.calls[c.owner] = &orphan
	s.withdraw(&orphan, now)
	s.b.handBack(c, s.b.indeterminate(c, errSilence))
}

// expire fails the acquires of a queue that were not sent by their waitUntil, and returns the others. b.mu is held.
func (b *Broker) expire(queue []*call, now time.Duration, why func() error) []*call {
	return slices.DeleteFunc(queue, func(c *call) bool {
		if !c.abandoned && now < c.waitUntil {
			b.sweepBy(c.waitUntil)
			return false
		}
		if c.session != nil {
			delete(c.session.calls, c.owner)
		}
		b.handBack(c, unreached(c.key, why()))
		return true
	})
}
