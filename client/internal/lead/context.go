package lead

import (
	"context"
	"fmt"
	"time"
)

// workContext is the context of the work. It behaves as a context.WithCancelCause below the parent, but makes that only
// when it is needed: when Done is called, or Err after the end. Making it takes several allocations and the lock of the
// parent, and short work may need none of that.
type workContext Lead

// Deadline is that of the parent, because the deadline of a lead moves.
func (c *workContext) Deadline() (time.Time, bool) { return c.parent.Deadline() }

func (c *workContext) Done() <-chan struct{} {
	l := (*Lead)(c)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.makeContext().Done()
}

// Err looks at the clock, because after a pause the alarm may not have rung yet.
func (c *workContext) Err() error {
	l := (*Lead)(c)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tenure.checkDeadline(l.now())
	l.noteLoss()
	if l.cause == nil && l.made == nil && l.parent.Err() == nil {
		return nil
	}
	return l.makeContext().Err()
}

// Value also lets package context find the real context, for causes and children. It calls Err or Done before.
func (c *workContext) Value(key any) any {
	c.mu.Lock()
	made := c.made
	c.mu.Unlock()
	if made != nil {
		return made.Value(key)
	}
	return c.parent.Value(key)
}

// String keeps package fmt from reading the fields, which other goroutines write.
func (c *workContext) String() string {
	return fmt.Sprintf("lead %q with token %d", c.terms.Name, c.held.Release.Token)
}

// makeContext returns the real context, and makes it at the first call. l.mu is held.
func (l *Lead) makeContext() context.Context {
	switch {
	case l.made != nil:
	case l.cause != nil: // What has become of the parent since the end does not count.
		l.made, l.cancel = context.WithCancelCause(context.WithoutCancel(l.parent))
		l.cancel(l.cause)
	default:
		l.made, l.cancel = context.WithCancelCause(l.parent)
	}
	return l.made
}

// endContext ends the context with cause, unless it or its parent has ended before. l.mu is held.
func (l *Lead) endContext(cause error) {
	if l.cause != nil {
		return
	}
	if l.parent.Err() != nil {
		l.makeContext()
	}
	l.cause = cause
	if l.made != nil {
		l.cancel(cause)
	}
}
