package lease

import (
	"context"
	"time"
)

// relay is a Context as its inner context sees it: a parent with exactly one child, to which it passes the error and
// the cause of any other context. It has the values of the Context's parent, whose end it does not pass on by itself.
//
// Package context has no other way to end a context with DeadlineExceeded at a moment that we choose. Its own deadlines
// do not serve, because its timers stand still while the machine is suspended.
type relay Context

// endAs ends the relay and its child as model has ended. model must have the values of the parent. The first call
// counts, and each returns only when the child has ended.
func (r *relay) endAs(model context.Context) {
	if r.model.Load() == nil {
		r.model.CompareAndSwap(nil, new(model))
	}
	r.notify()
}

// AfterFunc is how package context attaches the child without a goroutine.
func (r *relay) AfterFunc(notify func()) (stop func() bool) {
	r.notify = notify
	return func() bool { return true }
}

func (r *relay) Deadline() (time.Time, bool) { return r.parent.Deadline() }

// Done is never closed, because the only child is told through notify.
func (r *relay) Done() <-chan struct{} { return r.lease.table.open }

func (r *relay) Err() error {
	if model := r.model.Load(); model != nil {
		return (*model).Err()
	}
	return nil
}

// Value is also how package context finds the cause.
func (r *relay) Value(key any) any {
	if model := r.model.Load(); model != nil {
		return (*model).Value(key)
	}
	return r.parent.Value(key)
}
