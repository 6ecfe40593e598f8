package lease

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// relay is a context with exactly one child, to which it passes the error and the cause of any other context.
//
// Package context has no other way to end a context with DeadlineExceeded at a moment that we choose. Its own deadlines
// do not serve, because its timers stand still while the machine is suspended.
type relay struct {
	parent context.Context // It gives the values. Its end is not passed on by itself.
	open   <-chan struct{} // It is never closed, because the only child is told through notify.
	notify func()          // notify ends the child.

	once  sync.Once
	model atomic.Pointer[context.Context] // model is the argument of endAs.
}

// endAs ends the relay and its child as model has ended. model must have the values of the parent.
func (r *relay) endAs(model context.Context) {
	r.once.Do(func() {
		r.model.Store(new(model))
		r.notify()
	})
}

// AfterFunc is how package context attaches the child without a goroutine.
func (r *relay) AfterFunc(notify func()) (stop func() bool) {
	r.notify = notify
	return func() bool { return true }
}

func (r *relay) Deadline() (time.Time, bool) { return r.parent.Deadline() }

func (r *relay) Done() <-chan struct{} { return r.open }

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
