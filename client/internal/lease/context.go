package lease

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/failure"
)

// Context ends with a lease, and with its parent. At the end of the lease, it and all contexts that are derived from it
// report context.DeadlineExceeded.
//
// It makes its inner context only when Done is called, or when it ends early. That takes several allocations and the
// lock of the parent, and a short function may need none of that.
type Context struct {
	parent context.Context
	lease  *Lease

	mu       sync.Mutex  // mu is held to set the next two.
	returned atomic.Bool // The function of the Do has returned, and the context has ended.
	isMade   atomic.Bool

	// These are set before isMade.
	inner        context.Context // inner is the child of the relay.
	cancel       context.CancelCauseFunc
	notify       func()      // notify ends inner as the relay has ended.
	ignoreParent func() bool // ignoreParent stops watching the parent. It is nil if the parent is not watched.

	model atomic.Pointer[context.Context] // model is what the relay has ended as.
}

// Begin starts the context of a Do. It then ends with parent, with l, and at Finish. Begin takes the mutex.
func (c *Context) Begin(parent context.Context, l *Lease) {
	c.parent, c.lease = parent, l
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	l.work = c
	l.table.watch(l)
}

// Deadline is that of the grant, or the parent's if that is earlier. Package context demands that each call returns
// the same.
func (c *Context) Deadline() (time.Time, bool) {
	l := c.lease
	if l.fixedDeadline.Load() == nil {
		l.fixedDeadline.CompareAndSwap(nil, new(clock.WallTime(l.table.clock, l.grant.Deadline)))
	}
	own := *l.fixedDeadline.Load()
	if parents, ok := c.parent.Deadline(); ok && parents.Before(own) {
		return parents, true
	}
	return own, true
}

// Done is closed when the context ends.
func (c *Context) Done() <-chan struct{} {
	c.update()
	return c.inner.Done()
}

// Err looks at the clock itself: right after a suspension, nobody may be told that all is well only because the alarm
// has not rung yet.
func (c *Context) Err() error {
	if !c.returned.Load() && !c.isMade.Load() && c.parent.Err() == nil && !c.lease.Expired() {
		return nil
	}
	c.update()
	if c.inner.Err() == nil && c.lease.Expired() {
		c.end(failure.ErrLeaseEnded)
	}
	return c.inner.Err()
}

// Value also lets package context find the inner context, for causes and children. It calls Err or Done before.
func (c *Context) Value(key any) any {
	if c.isMade.Load() {
		return c.inner.Value(key)
	}
	return c.parent.Value(key)
}

// String keeps package fmt from reading the fields, which other goroutines write.
func (c *Context) String() string {
	return fmt.Sprintf("lease of %q with token %d", c.lease.grant.Key, c.lease.grant.Token)
}

// Finish ends the context, because the function of its Do has returned.
func (c *Context) Finish() {
	if c.parent.Err() != nil {
		c.update() // The parent has ended first, so its cause stands.
	}
	c.mu.Lock()
	c.returned.Store(true)
	c.mu.Unlock()
	if c.isMade.Load() {
		c.end(nil)
	}
}

// update makes the inner context if there is none, and ends it if the parent has ended.
func (c *Context) update() {
	if !c.isMade.Load() {
		c.makeInner()
	}
	c.followParent()
}

func (c *Context) makeInner() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isMade.Load() {
		return
	}
	c.inner, c.cancel = context.WithCancelCause((*relay)(c))
	if c.returned.Load() { // What has become of the parent since then does not count.
		c.cancel(nil)
	} else if c.parent.Done() != nil {
		c.ignoreParent = context.AfterFunc(c.parent, c.followParent)
	}
	c.isMade.Store(true)
}

// followParent ends the inner context if the parent has ended. That asks the parent several times, so it must not be
// repeated: nested calls would take exponential time.
func (c *Context) followParent() {
	if c.inner.Err() == nil && c.parent.Err() != nil {
		(*relay)(c).endAs(c.parent)
	}
}

// end ends the context with cause, unless it or its parent has ended before.
func (c *Context) end(cause error) {
	c.update()
	if cause == failure.ErrLeaseEnded {
		values := context.WithValue(context.WithoutCancel(c.parent), failure.ExpiredKey{}, c.lease.grant.Key)
		expired, cancel := context.WithDeadlineCause(values, time.Time{}, cause)
		defer cancel()
		(*relay)(c).endAs(expired)
	} else {
		c.cancel(cause)
	}
	if c.ignoreParent != nil {
		c.ignoreParent()
	}
}
