package client

import (
	"strings"
	"testing"
	"time"
)

func TestDeadlineIsPastAfterRelease(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.one()
		ticket := w.ticket(r, "k", 1)
		ctx := ticket.Context()
		before, _ := ctx.Deadline()
		call := w.release(w.Context(), ticket)
		if left := time.Until(ticket.Deadline()); left > 0 {
			w.Errorf("%v are left", left)
		}
		if after, _ := ctx.Deadline(); !after.Equal(before) {
			w.Errorf("the deadline of the context has moved from %v to %v", before, after)
		}
		r.released(r.release("k", 1))
		call.succeeds()
	})
}

func TestTimeoutSaysWhetherThisClientIsTheHolder(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.one()
		expect := func(key, holder string) {
			w.Helper()
			call := w.acquire(w.Context(), key)
			r.heldFor(r.acquire(key), 1000)
			if err := call.fails(ErrTimeout).err; !strings.Contains(err.Error(), holder) {
				w.Errorf("got %q, want %q in it", err, holder)
			}
		}
		released := w.ticket(r, "released", 1)
		w.ticket(r, "k", 2)
		call := w.release(w.Context(), released)
		r.released(r.release("released", 1))
		call.succeeds()
		expect("k", "this client holds the key itself, and locks are not reentrant")
		expect("k", "probably by another goroutine, whose lease runs for another 1s")
		expect("released", "somebody else")
		w.clock.suspended.Add(int64(30 * time.Second))
		expect("k", "somebody else")
	})
}
