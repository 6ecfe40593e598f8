package client

import "context"

// waiter is where one goroutine waits for one answer. The channel holds one wake-up, so that waking never blocks and
// wakes nobody else.
type waiter struct {
	wake chan struct{}
	next *waiter // in a waiters
	err  error   // of a release
}

func newWaiter() waiter { return waiter{wake: make(chan struct{}, 1)} }

// sleep reports whether w was woken. Otherwise ctx has ended.
func (w *waiter) sleep(ctx context.Context) bool {
	done := ctx.Done()
	if done == nil { // ctx cannot end, and a plain receive is cheaper
		<-w.wake
		return true
	}
	select {
	case <-w.wake:
		return true
	case <-done:
		return false
	}
}

// waiters is a stack of waiters, linked through the waiters themselves.
type waiters struct{ first *waiter }

func (l *waiters) add(w *waiter) { w.next, l.first = l.first, w }

// take removes and returns one; nil: there is none.
func (l *waiters) take() *waiter {
	w := l.first
	if w != nil {
		l.first, w.next = w.next, nil
	}
	return w
}

// remove reports whether w was in the list.
func (l *waiters) remove(w *waiter) bool {
	for at := &l.first; *at != nil; at = &(*at).next {
		if *at == w {
			*at, w.next = w.next, nil
			return true
		}
	}
	return false
}
