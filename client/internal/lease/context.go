package lease

import (
	"context"
	"fmt"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/failure"
)

// leaseContext ends with a lease. Err compares with the clock itself: right after a suspension nobody may be told that
// all is well only because a timer has not fired yet.
type leaseContext struct {
	context.Context
	cancel context.CancelCauseFunc
	lease  *Lease
}

func newLeaseContext(parent context.Context, l *Lease) *leaseContext {
	ctx, cancel := context.WithCancelCause(parent)
	return &leaseContext{Context: ctx, cancel: cancel, lease: l}
}

func (c *leaseContext) Deadline() (time.Time, bool) { return c.lease.deadlineWithin(c.Context), true }

func (c *leaseContext) Err() error {
	if c.Context.Err() == nil && c.lease.Expired() {
		c.cancel(failure.ErrLeaseEnded)
	}
	return c.Context.Err()
}

func (c *leaseContext) String() string { return c.lease.contextName() }

func (l *Lease) contextName() string {
	return fmt.Sprintf("lease of %q with token %d", l.grant.Key, l.grant.Token)
}

// deadlineWithin returns the deadline of the grant, or that of parent if it is earlier.
func (l *Lease) deadlineWithin(parent context.Context) time.Time {
	deadline := clock.WallTime(l.table.clock, l.grant.Deadline)
	if parents, ok := parent.Deadline(); ok && parents.Before(deadline) {
		return parents
	}
	return deadline
}
