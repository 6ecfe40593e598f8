package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client/internal/core"
	"ticketing.internal/client/internal/requests"
	"ticketing.internal/wire"
)

// lock starts a Lock of the key "k" for a lease of 30 s.
func (w *world) lock(ctx context.Context, wait time.Duration) *running {
	return w.start(func() (*Ticket, error) { return w.broker.Lock(ctx, "k", wait, 30*time.Second) })
}

// asked returns the next acquire, and how long it took to come.
func (w *world) asked(r *remote) (wire.Request, time.Duration) {
	w.Helper()
	began := w.clock.Now()
	q := r.acquire("k")
	return q, w.clock.Now() - began
}

// What passes by itself costs a Lock no more than time: it asks again, each time as a new owner, with what is left of its wait.
func TestLockAsksAgain(t *testing.T) {
	tests := []struct {
		name   string
		code   wire.Busy
		millis uint32
		pauses []time.Duration
	}{
		{"the server says when", wire.BusyRecovering, 62_000, []time.Duration{62 * time.Second, 62 * time.Second}},
		{"the server says at once", wire.BusyOverloaded, 1, []time.Duration{requests.MinPause, requests.MinPause, requests.MinPause}},
		{"the server does not say", wire.BusyShuttingDown, 0, []time.Duration{
			requests.MinPause, 2 * requests.MinPause, 4 * requests.MinPause, 8 * requests.MinPause, 16 * requests.MinPause, maxPause, maxPause}},
		{"a limit", wire.BusyTooManyWaiters, 0, []time.Duration{requests.MinPause}},
		{"no leader", wire.BusyNoLeader, 0, []time.Duration{requests.MinPause}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				_, r := w.one()
				call := w.lock(w.Context(), 3*time.Minute)
				q, _ := w.asked(r)
				owners, passed := map[uint64]bool{q.Owner: true}, time.Duration(0)
				for _, want := range tt.pauses {
					r.busy(q, tt.code, tt.millis)
					var pause time.Duration
					q, pause = w.asked(r)
					passed += pause
					if left := 3*time.Minute - passed; pause != want || owners[q.Owner] || q.Wait != uint32(left/time.Millisecond) {
						w.Errorf("after %v, want %v: %+v, want a new owner and a wait of %v", pause, want, q, left)
					}
					owners[q.Owner] = true
				}
				r.grant(q, 1)
				call.granted()
			})
		})
	}
}

// The pauses of many clients differ, but none is shorter than the server says, and none is so long that the wait ends before it.
func TestLockPausesDiffer(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.host("a:1")
		w.openWith(Config{Addrs: []string{"a:1", "down:1"}}, func(sys *core.Config) { sys.Random = func() float64 { return 0.999 } })
		r := w.next(h)
		call := w.lock(w.Context(), 10*time.Second)
		q, _ := w.asked(r)
		r.busy(q, wire.BusyRecovering, 4000)
		q, pause := w.asked(r)
		if pause < 4400*time.Millisecond || pause > 4500*time.Millisecond {
			w.Errorf("asked after %v, want up to 4.5 s", pause)
		}
		r.busy(q, wire.BusyRecovering, 5400)
		if q, pause = w.asked(r); pause < 5400*time.Millisecond {
			w.Errorf("asked after %v, and the server had said 5.4 s", pause)
		}
		r.grant(q, 1)
		call.granted()
	})
}

func TestLockGivesTheReasonThatStood(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.one()
		call := w.lock(w.Context(), 5*time.Second)
		q, _ := w.asked(r)
		r.busy(q, wire.BusyRecovering, 62_000)
		if o := call.fails(ErrBusy, wire.BusyRecovering); o.took != 5*time.Second {
			w.Errorf("it took %v, want all of the wait", o.took)
		}

		// An attempt without a wait goes on for the second that finding a node may take.
		call = w.lock(w.Context(), 0)
		for asked := time.Duration(0); asked < 750*time.Millisecond; {
			q, pause := w.asked(r)
			if asked += pause; q.Wait != 0 {
				w.Errorf("an attempt asks to wait %d ms", q.Wait)
			}
			r.busy(q, wire.BusyTooManyKeys, 0)
		}
		if o := call.fails(ErrBusy, wire.BusyTooManyKeys); o.took != time.Second {
			w.Errorf("it took %v, want 1 s", o.took)
		}

		call = w.lock(w.Context(), 5*time.Second)
		q, _ = w.asked(r)
		r.send(wire.Reply{Op: wire.OpTimeout, Owner: q.Owner, Millis: 47_300})
		var timeout *TimeoutError
		if o := call.fails(ErrTimeout); !errors.As(o.err, &timeout) || *timeout != (TimeoutError{Key: "k", HolderLeft: 47300 * time.Millisecond}) {
			w.Errorf("got %#v", o.err)
		}
		r.silent()
	})
}

func TestLockGoesWhereSomebodyServes(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.host("a:1"), w.host("b:1", func(h *host) { h.role = wire.RoleNotLeader })
		w.open("a:1", "b:1")
		old, heir := w.next(a), w.next(b)
		call := w.lock(w.Context(), 5*time.Second)
		q, _ := w.asked(old)
		old.moved("b:1", 2)
		old.busy(q, wire.BusyNotLeader, 4000)
		w.pass(700 * time.Millisecond)
		heir.silent()
		heir.moved("b:1", 2)
		if q, pause := w.asked(heir); pause != 0 {
			w.Errorf("it took %v until the new leader was asked", pause)
		} else {
			heir.grant(q, 1)
		}
		call.granted()
		old.silent()
	})
}

// Two nodes that both say that they serve, and refuse, are not asked in turn without a pause.
func TestLockDoesNotRunInCircles(t *testing.T) {
	inWorld(t, func(w *world) {
		asked := 0
		for _, addr := range []string{"a:1", "b:1"} {
			h := w.host(addr)
			w.calls.Go(func() {
				r := <-h.conns
				for {
					q, err := r.receive()
					if err != nil {
						return
					}
					w.change(h, func() { asked++ })
					r.conn.Write(wire.AppendReply(nil, &wire.Reply{Op: wire.OpBusy, Owner: q.Owner, Code: uint16(wire.BusyShuttingDown)}))
				}
			})
		}
		b := w.open("a:1", "b:1")
		if err := b.WaitReady(w.Context()); err != nil {
			w.Fatal(err)
		}
		w.lock(w.Context(), time.Second).fails(ErrBusy, wire.BusyShuttingDown)
		if asked < 10 || asked > 22 {
			w.Errorf("asked %d times in a second, want about 20", asked)
		}
	})
}

// A lost answer may have been a grant. It is recalled before anything else is asked, or the Lock would wait for itself.
func TestLockRecallsWhatWasLost(t *testing.T) {
	for _, held := range []bool{false, true} {
		inWorld(t, func(w *world) {
			h := w.host("a:1")
			b := w.open("a:1")
			r := w.next(h)
			call := w.lock(w.Context(), 5*time.Second)
			lost, _ := w.asked(r)
			r.hangUp()
			r = w.next(h)
			recall := r.release("k", wire.RecallToken)
			if recall.Owner != lost.Owner {
				w.Errorf("owner %d is recalled, want %d", recall.Owner, lost.Owner)
			}
			w.pass(300 * time.Millisecond)
			r.silent()
			if held {
				r.released(recall)
			} else {
				r.notHeld(recall)
			}
			q, pause := w.asked(r)
			if q.Owner == lost.Owner || pause != 0 {
				w.Errorf("asked as %d again, after %v", q.Owner, pause)
			}
			r.grant(q, 1)
			call.granted()
			if s := b.Stats(); s.Lost != 1 || s.Recalled != 1 || s.Released+s.NotHeld+s.Unconfirmed != 0 {
				w.Errorf("stats %+v", s)
			}
		})
	}
}

func TestLockWhoseRecallIsNotAnswered(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.host("a:1")
		w.open("a:1")
		r := w.next(h)
		call := w.lock(w.Context(), 8*time.Second) // longer than one release is tried
		lost, _ := w.asked(r)
		r.failure(lost, wire.Indeterminate)
		w.calls.Go(r.pongs)
		var unknown *IndeterminateError
		if o := call.fails(ErrIndeterminate); o.took != 8*time.Second || !errors.As(o.err, &unknown) || unknown.Owner != lost.Owner {
			w.Errorf("after %v: %v", o.took, o.err)
		}
		for n := 8; n > 0; n-- { // one each second
			if q := r.seen(wire.OpRelease); q.Owner != lost.Owner || q.Token != wire.RecallToken {
				w.Errorf("got %+v", q)
			}
		}
	})
}

// As long as an acquire is in flight, its owner names nothing else on that connection: the recall waits until it is answered.
func TestLockRecallBehindItsAcquire(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.host("a:1")
		w.openWith(Config{Addrs: []string{"a:1", "down:1"}, TryFor: time.Minute}, nil)
		r := w.next(h)
		call := w.lock(w.Context(), 0)
		q, _ := w.asked(r)
		w.calls.Go(r.pongs)
		w.pass(replyPatience + releaseTime + time.Second) // longer than one release is tried
		if withdrawal := r.seen(wire.OpRelease); withdrawal.Token != 0 {
			w.Errorf("got %+v, want a withdrawal", withdrawal)
		}
		r.nothingSeen()
		r.grant(q, 7)
		w.pass(releaseRetry)
		recall := r.seen(wire.OpRelease)
		if recall.Owner != q.Owner || recall.Token != wire.RecallToken {
			w.Errorf("got %+v, want a recall", recall)
		}
		r.released(recall)
		w.pass(requests.MinPause)
		r.grant(r.seen(wire.OpAcquire), 8)
		call.granted()
	})
}

func TestLockEndsAtOnce(t *testing.T) {
	tests := []struct {
		name string
		end  func(w *world, r *remote, q wire.Request, cancel func())
		want []error
	}{
		{"invalid", func(_ *world, r *remote, q wire.Request, _ func()) { r.failure(q, wire.InvalidKey) }, []error{ErrInvalid}},
		{"ctx ends while it waits", func(_ *world, _ *remote, _ wire.Request, cancel func()) { cancel() }, []error{ErrIndeterminate, context.Canceled}},
		{"ctx ends in a pause", func(_ *world, r *remote, q wire.Request, cancel func()) {
			r.busy(q, wire.BusyRecovering, 3000)
			cancel()
		}, []error{ErrBusy, context.Canceled}},
		{"ctx ends in a recall", func(_ *world, r *remote, q wire.Request, cancel func()) {
			r.failure(q, wire.Indeterminate)
			cancel()
		}, []error{ErrIndeterminate, context.Canceled}},
		{"closed", func(w *world, _ *remote, _ wire.Request, _ func()) { w.broker.Close() }, []error{ErrIndeterminate, ErrClosed}},
		{"closed in a recall", func(w *world, r *remote, q wire.Request, _ func()) {
			r.failure(q, wire.Indeterminate)
			w.broker.Close()
		}, []error{ErrIndeterminate, ErrClosed}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				_, r := w.one()
				ctx, cancel := context.WithCancel(w.Context())
				defer cancel()
				call := w.lock(ctx, 5*time.Second)
				q, _ := w.asked(r)
				tt.end(w, r, q, cancel)
				if o := call.fails(tt.want...); o.took != 0 {
					w.Errorf("it ended after %v", o.took)
				}
			})
		})
	}
}

// Once the function was called, nothing is tried again, whatever it returns.
func TestDoCallsOnceAtMost(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.one()
		calls := 0
		call := w.start(func() (*Ticket, error) {
			return nil, b.Do(w.Context(), "k", 5*time.Second, 30*time.Second, func(context.Context, *Ticket) error {
				calls++
				return &BusyError{Key: "another"}
			})
		})
		q, _ := w.asked(r)
		r.busy(q, wire.BusyOverloaded, 0)
		q, _ = w.asked(r)
		r.grant(q, 1)
		r.released(r.release("k", 1))
		call.fails(ErrBusy)
		r.silent()
		if calls != 1 {
			w.Errorf("called %d times", calls)
		}
	})
}

// Acquires that queue arrive in the order of their calls: over one connection, as long as it lives.
func TestQueueKeepsTheOrder(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.host("a:1")
		b := w.openWith(Config{Addrs: []string{"a:1"}}, nil)
		conns := []*remote{w.next(h), w.next(h)}
		for range 3 {
			var want, came []string
			for i := range 10 {
				want = append(want, fmt.Sprint(i))
				b.Queue(w.Context(), want[i], 5*time.Second, 30*time.Second)
				if i%3 == 0 {
					w.acquire(w.Context(), "beside")
				}
			}
			w.pass(regroupPatience) // The recalls of the round before are not answered.
			var way *remote
			for _, r := range conns {
				for q, ok := r.buffered(); ok; q, ok = r.buffered() {
					if q.Op == wire.OpAcquire && string(q.Key) != "beside" {
						came, way = append(came, string(q.Key)), r
					}
				}
			}
			if !slices.Equal(came, want) {
				w.Fatalf("%q came, want %q", came, want)
			}
			way.hangUp()
			conns = append(slices.DeleteFunc(conns, func(r *remote) bool { return r == way }), w.next(h))
		}
	})
}

// What a Queue returns is what Lock would have: it asks again after an answer that passes, and says what is wrong with the arguments.
func TestQueueIsALock(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.one()
		call := w.start(b.Queue(w.Context(), "k", 5*time.Second, 30*time.Second))
		q, _ := w.asked(r)
		r.busy(q, wire.BusyOverloaded, 0)
		q, _ = w.asked(r)
		r.grant(q, 1)
		call.granted()
		w.start(b.Queue(w.Context(), "k", 5*time.Second, 0)).fails(ErrInvalid, wire.InvalidLease)
		r.silent()
	})
}

func TestALeaseOutOfRangeIsShownAsADuration(t *testing.T) {
	inWorld(t, func(w *world) {
		b, _ := w.one()
		for lease, advice := range map[time.Duration]string{30: "30*time.Second", 5 * time.Minute: "TakeLead"} {
			_, err := b.Lock(w.Context(), "k", 0, lease)
			text := fmt.Sprint(err)
			explained := strings.Contains(text, "a lease of "+lease.String()) && strings.Contains(text, advice)
			if !errors.Is(err, ErrInvalid) || !errors.Is(err, wire.InvalidLease) || !explained {
				w.Errorf("a lease of %v: %v", lease, err)
			}
		}
	})
}
