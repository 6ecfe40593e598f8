package client

import (
	"container/heap"
	"context"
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

func (c *leaseContext) Deadline() (time.Time, bool) {
	deadline := c.ticket.Deadline()
	if parents, ok := c.Context.Deadline(); ok && parents.Before(deadline) {
		return parents, true
	}
	return deadline, true
}

func (c *leaseContext) Err() error {
	if c.Context.Err() == nil && c.ticket.broker.sys.clock.Now() >= c.ticket.release.deadline {
		c.cancel(ErrLeaseEnded)
	}
	return c.Context.Err()
}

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

// workContext returns the context for the function of a Do. It ends with parent, and as the context of t does.
func (b *Broker) workContext(parent context.Context, t *Ticket) *leaseContext {
	work := newLeaseContext(parent, t)
	b.mu.Lock()
	defer b.unlock()
	t.work = work
	b.watch(t)
	return work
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
	case b.sys.clock.Now() >= t.release.deadline:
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
	if t.work != nil && !t.returned.Load() {
		go t.work.cancel(cause) // It calls methods of the caller's context, which must not run under b.mu.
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
