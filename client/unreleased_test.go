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
		expect("released", "somebody else")
		w.clock.suspended.Add(int64(30 * time.Second))
		expect("k", "somebody else")
	})
}

func TestUnreleasedForgetsOnlyWhatIsOver(t *testing.T) {
	var u unreleased
	short := &grant{key: "short", owner: 1, deadline: time.Second}
	long := &grant{key: "long", owner: 2, deadline: time.Minute}
	u.add(short)
	u.add(long)
	u.prune(time.Second)
	next := &grant{key: "next", owner: 3, deadline: time.Hour}
	u.add(next)
	u.remove(short)
	if next.place != short.place || !u.has("next", time.Second) || !u.has("long", time.Second) {
		t.Errorf("after a late release there is %+v", u)
	}
	u.remove(next)
	if !u.any(time.Minute-1) || u.any(time.Minute) {
		t.Errorf("one grant should last until its deadline: %+v", u)
	}
	u.remove(long)
	u.remove(short)
	if len(u.places) != 0 {
		t.Errorf("after all releases there is %+v", u)
	}
}
