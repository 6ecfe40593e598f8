package waiting

import (
	"context"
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
