package client

import (
	"container/heap"
	"context"
	"fmt"
	"time"
)

// leaseContext ends with a lease. Err compares with the clock itself: right after a suspension nobody may be told that all
// is well only because a timer has not fired yet.
type leaseContext struct {
	context.Context
	cancel context.CancelCauseFunc
	ticket *Ticket
}

func newLeaseContext(parent context.Context, t *Ticket) *leaseContext {
	ctx, cancel := context.WithCancelCause(parent)
	return &leaseContext{Context: ctx, cancel: cancel, ticket: t}
}

func (c *leaseContext) Deadline() (time.Time, bool) { return c.ticket.deadlineWithin(c.Context), true }

func (c *leaseContext) Err() error {
	if c.Context.Err() == nil && c.ticket.expired() {
		c.cancel(ErrLeaseEnded)
	}
	return c.Context.Err()
}

func (c *leaseContext) String() string { return c.ticket.contextName() }

func (t *Ticket) contextName() string {
	return fmt.Sprintf("lease of %q with token %d", t.Key(), t.Token())
}

// deadlineWithin returns the end of the lease of t, or that of parent if it is earlier.
func (t *Ticket) deadlineWithin(parent context.Context) time.Time {
	deadline := t.broker.wallTime(t.release.deadline)
	if parents, ok := parent.Deadline(); ok && parents.Before(deadline) {
		return parents
	}
	return deadline
}

// expired reports whether the Deadline of t has passed.
func (t *Ticket) expired() bool { return t.broker.sys.clock.Now() >= t.release.deadline }

// context returns the context of t, which the alarm ends at the deadline. It needs no connection for that.
func (b *Broker) context(t *Ticket) context.Context {
	b.mu.Lock()
	defer b.unlock()
	if t.context != nil {
		return t.context
	}
	t.context = newLeaseContext(context.Background(), t)
	b.watch(t)
	return t.context
}

// watch has the contexts of t end when they must, which may be now. b.mu is held.
func (b *Broker) watch(t *Ticket) {
	switch {
	case t.ended != nil:
		t.endContexts(t.ended)
	case t.release.called:
		t.endContexts(ErrReleased)
	case b.closed:
		t.endContexts(ErrClosed)
	case t.context != nil && t.expired(): // The lease of a Do has only just begun.
		t.endContexts(ErrLeaseEnded)
	case !b.open.has(t):
		heap.Push(&b.open, t)
		b.wakeBy(t.release.deadline)
	}
}

// unwatch ends the contexts of t, if it has any, because its lock is being released. b.mu is held.
func (b *Broker) unwatch(t *Ticket) {
	if b.open.has(t) {
		heap.Remove(&b.open, t.place)
		t.endContexts(ErrReleased)
	}
}

// endContexts ends the contexts of t, also those that are made later. b.mu is held.
func (t *Ticket) endContexts(cause error) {
	t.ended = cause
	if t.context != nil {
		t.context.cancel(cause)
	}
	if work := t.work; work != nil && !work.returned.Load() {
		// This calls methods of the caller's context, which must not run under b.mu.
		go func() { work.lease().cancel(cause) }()
	}
	t.work = nil
}

// ticketHeap is ordered by deadline.
type ticketHeap []*Ticket

func (h ticketHeap) has(t *Ticket) bool { return t.place < len(h) && h[t.place] == t }

func (h ticketHeap) Len() int           { return len(h) }
func (h ticketHeap) Less(i, j int) bool { return h[i].release.deadline < h[j].release.deadline }
func (h ticketHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].place, h[j].place = i, j
}
func (h *ticketHeap) Push(x any) {
	t := x.(*Ticket)
	t.place = len(*h)
	*h = append(*h, t)
}
func (h *ticketHeap) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return t
}
