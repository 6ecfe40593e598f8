package lease

import (
	"context"
	"fmt"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/failure"
)

// leaseContext ends with a lease, and with its parent. At the end of the lease, it and all contexts that are derived
// from it report context.DeadlineExceeded.
type leaseContext struct {
	context.Context // This context is the child of relay.
	cancel          context.CancelCauseFunc
	relay           relay
	ignoreParent    func() bool // ignoreParent stops watching the parent. It is nil if the parent cannot end.
	lease           *Lease
}

func newLeaseContext(parent context.Context, l *Lease) *leaseContext {
	c := &leaseContext{relay: relay{parent: parent, open: l.table.open}, lease: l}
	c.Context, c.cancel = context.WithCancelCause(&c.relay)
	if parent.Done() != nil {
		c.ignoreParent = context.AfterFunc(parent, c.followParent)
	}
	return c
}

func (c *leaseContext) Deadline() (time.Time, bool) {
	return c.lease.deadlineWithin(c.relay.parent), true
}

func (c *leaseContext) Done() <-chan struct{} {
	c.followParent()
	return c.Context.Done()
}

// Err looks at the clock itself: right after a suspension, nobody may be told that all is well only because the alarm
// has not rung yet.
func (c *leaseContext) Err() error {
	c.followParent()
	if c.Context.Err() == nil && c.lease.Expired() {
		c.end(failure.ErrLeaseEnded)
	}
	return c.Context.Err()
}

func (c *leaseContext) String() string { return c.lease.contextName() }

// followParent ends the context if its parent has ended.
func (c *leaseContext) followParent() {
	if parent := c.relay.parent; parent.Err() != nil {
		c.relay.endAs(parent)
	}
}

// end ends the context with cause, unless it or its parent has ended before.
func (c *leaseContext) end(cause error) {
	c.followParent()
	if cause == failure.ErrLeaseEnded {
		values := context.WithValue(context.WithoutCancel(c.relay.parent), failure.ExpiredKey{}, c.lease.grant.Key)
		expired, cancel := context.WithDeadlineCause(values, time.Time{}, cause)
		defer cancel()
		c.relay.endAs(expired)
	} else {
		c.cancel(cause)
	}
	if c.ignoreParent != nil {
		c.ignoreParent()
	}
}

func (l *Lease) contextName() string {
	return fmt.Sprintf("lease of %q with token %d", l.grant.Key, l.grant.Token)
}

// deadlineWithin returns the deadline of the grant, or that of parent if it is earlier. Package context demands that
// each call returns the same.
func (l *Lease) deadlineWithin(parent context.Context) time.Time {
	l.fixDeadline.Do(func() { l.fixedDeadline = clock.WallTime(l.table.clock, l.grant.Deadline) })
	if parents, ok := parent.Deadline(); ok && parents.Before(l.fixedDeadline) {
		return parents
	}
	return l.fixedDeadline
}
