package lease

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Work is the context of the function of a Do. It behaves as a leaseContext below the caller's context, but
// makes that only when it is needed: when Done is called, or when it ends early. Making it takes several allocations
// and the lock of the parent, and a short function may need none of that.
type Work struct {
	parent context.Context
	lease  *Lease

	mu       sync.Mutex // mu is held to write the fields below.
	made     atomic.Pointer[leaseContext]
	returned atomic.Bool // The function has returned, and the context has ended.
}

// Begin starts the context. It then ends with parent, as the context of l does, and at Finish. Begin takes the mutex.
func (c *Work) Begin(parent context.Context, l *Lease) {
	c.parent, c.lease = parent, l
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	l.work = c
	l.table.watch(l)
}

// Deadline is that of the grant, or the parent's if that is earlier.
func (c *Work) Deadline() (time.Time, bool) { return c.lease.deadlineWithin(c.parent), true }

// Done is closed when the context ends.
func (c *Work) Done() <-chan struct{} { return c.context().Done() }

// Err looks at the clock, as that of a leaseContext does.
func (c *Work) Err() error {
	if !c.returned.Load() && c.made.Load() == nil && c.parent.Err() == nil && !c.lease.Expired() {
		return nil
	}
	return c.context().Err()
}

// Value also lets package context find the leaseContext, for causes and children. It calls Err or Done before.
func (c *Work) Value(key any) any {
	if made := c.made.Load(); made != nil {
		return made.Value(key)
	}
	return c.parent.Value(key)
}

// String keeps package fmt from reading the fields, which other goroutines write.
func (c *Work) String() string { return c.lease.contextName() }

// Finish ends the context, because the function has returned.
func (c *Work) Finish() {
	if c.parent.Err() != nil {
		c.context() // The parent has ended first, so its cause stands.
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if made := c.made.Load(); made != nil {
		made.end(nil)
	}
	c.returned.Store(true)
}

// context returns the leaseContext, and makes it at the first call.
func (c *Work) context() *leaseContext {
	if made := c.made.Load(); made != nil {
		return made
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	made := c.made.Load()
	switch {
	case made != nil:
	case c.returned.Load(): // What has become of the parent since then does not count.
		made = newLeaseContext(context.WithoutCancel(c.parent), c.lease)
		made.end(nil)
	default:
		made = newLeaseContext(c.parent, c.lease)
	}
	c.made.Store(made)
	return made
}
