package waiting

import (
	"context"
	"runtime"
	"sync"
	"testing"
)

func TestWakingAndCallsWaitUntilTheMutexIsFree(t *testing.T) {
	var m Mutex
	w, calls := NewWaiter(), 0
	m.Lock()
	m.Wake(w)
	m.AfterUnlock(func() {
		m.Lock() // This would hang under the mutex.
		defer m.Unlock()
		calls++
	})
	if w.Woken() || calls != 0 {
		t.Error("something has happened under the mutex")
	}
	m.Unlock()
	if !w.Sleep(t.Context()) || calls != 1 {
		t.Errorf("%d calls after Unlock", calls)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if w.Sleep(ended) {
		t.Error("one wake-up has counted twice")
	}
}

func TestListRemovesOnlyItsOwn(t *testing.T) {
	var list List
	var first, second, third Waiter
	list.Add(&first)
	list.Add(&second)
	list.Add(&third)
	if !list.Remove(&second) || list.Remove(&second) {
		t.Error("a waiter is not removed exactly once")
	}
	if list.Take() != &third || list.Take() != &first || list.Take() != nil {
		t.Error("the others have not stayed in order")
	}
}

// A caller that stayed in the crowd would stop the writer for ever.
func TestTheCrowdEmptiesWhenWakingRacesWithTheEndOfContexts(t *testing.T) {
	var m Mutex
	for range 200 {
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		waiters := make([]*Waiter, 100)
		for i := range waiters {
			waiters[i] = NewWaiter()
			all.Go(func() {
				if !waiters[i].Sleep(ctx) {
					waiters[i].Sleep(context.Background())
				}
			})
		}
		runtime.Gosched()
		all.Go(cancel)
		m.Lock()
		for _, w := range waiters {
			m.Wake(w)
		}
		m.Unlock()
		for m.AwaitWoken() {
		}
		all.Wait()
		if n := m.crowd.size.Load(); n != 0 {
			t.Fatalf("the crowd has %d members left", n)
		}
	}
}
