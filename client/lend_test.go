package client

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.internal/client/internal/core"
	"ticketing.internal/wire"
)

// lending opens a Broker whose callers may read, with one connection, the reading of which is lent: a pair was just
// answered. It returns the pair's ticket too.
func (w *world) lending() (*Broker, *remote) {
	w.Helper()
	h := w.host("a:1")
	b := w.openWith(Config{Addrs: []string{"a:1", "down:1"}}, func(s *core.Config) { s.Sockets.Lend = true })
	r := w.next(h)
	r.conn.out.set(func() { r.conn.out.traced = true })
	ticket := w.ticket(r, "first", 1)
	release := w.release(w.Context(), ticket)
	r.released(r.release("first", 1))
	release.succeeds()
	r.expectReader("nobody")
	return b, r
}

// reader says who waits for the replies of r.
func (r *remote) reader() (who string) {
	synctest.Wait()
	replies := r.conn.out
	replies.set(func() {
		switch {
		case !replies.waited:
			who = "nobody"
		case strings.Contains(replies.stack, "conn.(*Conn).Read("):
			who = "the reader"
		default:
			who = "a caller"
		}
	})
	return who
}

func (r *remote) expectReader(want string) {
	r.Helper()
	if got := r.reader(); got != want {
		r.Errorf("%s reads, want %s", got, want)
	}
}

func TestCallerReadsItsReply(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.lending()
		for token := uint64(2); token < 100; token++ {
			call := w.acquire(w.Context(), "k")
			r.expectReader("a caller")
			r.grant(r.acquire("k"), token)
			ticket := call.granted()
			r.expectReader("nobody")
			release := w.release(w.Context(), ticket)
			r.expectReader("a caller")
			r.released(r.release("k", token))
			if o := release.succeeds(); o.took != 0 {
				w.Fatalf("took %v", o.took)
			}
		}
		w.pass(2 * lendTime)
		r.expectReader("the reader")
	})
}

// A reply that does not come at once is the reader's to read, and the caller's ctx is looked at again.
func TestReplyAfterTheLoan(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.lending()
		ctx, cancel := context.WithCancel(w.Context())
		call, other := w.acquire(w.Context(), "k"), w.acquire(ctx, "other")
		w.pass(lendTime)
		r.expectReader("the reader")
		call.pending()
		cancel()
		if o := other.fails(context.Canceled, ErrIndeterminate); o.took != lendTime {
			w.Errorf("took %v", o.took)
		}
		w.pass(time.Second)
		r.grant(r.acquire("k"), 2)
		call.granted()
		r.acquire("other")
		r.release("other", 0)
	})
}

// The reader looks at the loan once in each lendTime, and leaves alone one that has only just begun.
func TestCancelDuringTheLoan(t *testing.T) {
	for begins, lasts := range map[time.Duration]time.Duration{
		0:                     lendTime,
		lendTime - loanTime:   loanTime,
		lendTime - loanTime/2: loanTime/2 + lendTime,
	} {
		inWorld(t, func(w *world) {
			_, r := w.lending()
			w.pass(begins)
			ctx, cancel := context.WithCancel(w.Context())
			call := w.acquire(ctx, "k")
			r.expectReader("a caller")
			cancel()
			if o := call.fails(context.Canceled, ErrIndeterminate); o.took != lasts {
				w.Errorf("a loan that began after %v took %v, want %v", begins, o.took, lasts)
			}
			r.acquire("k")
			r.release("k", 0)
		})
	}
}

// The borrower settles everybody's replies, and does not stay for what is still to come.
func TestBorrowerReadsForOthers(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.lending()
		first, second, third := w.acquire(w.Context(), "1"), w.acquire(w.Context(), "2"), w.acquire(w.Context(), "3")
		q1, q2, q3 := r.acquire("1"), r.acquire("2"), r.acquire("3")
		r.grant(q2, 2)
		second.granted()
		first.pending()
		r.grant(q1, 3)
		first.granted()
		r.expectReader("the reader") // for the third's
		r.grant(q3, 4)
		third.granted()
	})
}

func TestConnectionEndsDuringTheLoan(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.lending()
		call := w.acquire(w.Context(), "k")
		r.hangUp()
		if o := call.fails(ErrIndeterminate); o.took != 0 {
			w.Errorf("took %v", o.took)
		}
		again := w.next(r.host)
		w.ticket(again, "k", 2)
	})
	inWorld(t, func(w *world) { // what it reads is garbage
		_, r := w.lending()
		call := w.acquire(w.Context(), "k")
		r.write(make([]byte, wire.HeaderSize))
		call.fails(ErrIndeterminate)
		w.next(r.host)
	})
}

// While the reading is lent and nobody borrows it nothing is read; not for long.
func TestNobodyReads(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.lending()
		r.moved("a:1", 9)
		if s := b.Stats(); s.Redirects != 0 {
			w.Error("somebody reads: the test tests nothing")
		}
		w.pass(2 * lendTime)
		if s := b.Stats(); s.Redirects != 1 {
			w.Error("after the time nobody reads")
		}
	})
	inWorld(t, func(w *world) {
		b, r := w.lending()
		r.hangUp()
		w.pass(2 * lendTime)
		if s := b.Stats(); s.Connections != 0 {
			w.Error("the end of the connection is not noticed")
		}
		w.next(r.host)
	})
	inWorld(t, func(w *world) { // with loans in between
		_, r := w.lending()
		for token := uint64(2); token < 20; token++ {
			w.pass(lendTime * 3 / 4)
			w.ticket(r, "k", token)
		}
		r.expectReader("nobody")
		w.pass(2 * lendTime)
		r.expectReader("the reader")
		w.ticket(r, "k", 30)
	})
}

func TestCloseDuringTheLoan(t *testing.T) {
	inWorld(t, func(w *world) {
		b, _ := w.lending()
		call := w.acquire(context.Background(), "k")
		closing := w.start(func() (*Ticket, error) { return nil, b.Close() })
		call.fails(ErrClosed, ErrIndeterminate)
		closing.succeeds()
	})
	inWorld(t, func(w *world) {
		b, _ := w.lending()
		closing := w.start(func() (*Ticket, error) { return nil, b.Close() })
		if o := closing.succeeds(); o.took > 2*lendTime {
			w.Errorf("took %v", o.took)
		}
	})
}

// Callers that were answered together ask again together: one write serves them better than one each.
func TestNoLendingAfterManyReplies(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.lending()
		var grants []wire.Reply
		for _, key := range []string{"1", "2", "3"} {
			w.acquire(w.Context(), key)
			grants = append(grants, wire.Reply{Op: wire.OpGranted, Owner: r.acquire(key).Owner, Token: 2})
		}
		r.send(grants...)
		r.expectReader("the reader")
		w.ticket(r, "alone", 3)
		r.expectReader("nobody")
	})
}
