package client

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/client/internal/core"
	"ticketing.internal/wire"
)

// recalled checks that the next request recalls the acquire q, and answers it.
func (r *remote) recalled(q wire.Request) {
	r.Helper()
	recall := r.release(string(q.Key), wire.RecallToken)
	if recall.Owner != q.Owner {
		r.Errorf("owner %d is recalled, want %d", recall.Owner, q.Owner)
	}
	r.released(recall)
}

// settled checks that nothing is under way, and that all that was lost has been recalled.
func (w *world) settled() {
	w.Helper()
	if s := w.broker.Stats(); s.Waiting+s.Releases != 0 || s.Lost != s.Recalled || s.Unconfirmed != 0 {
		w.Errorf("stats %+v", s)
	}
}

// However a caller leaves an acquire behind, and however its answer is lost, the key does not stand still.
func TestAcquireWithoutAnAnswerIsRecalled(t *testing.T) {
	const wait, lease = 5 * time.Second, 200 * time.Second
	callers := map[string]func(context.Context, *Broker) (*Ticket, error){
		"Acquire": func(ctx context.Context, b *Broker) (*Ticket, error) { return b.Acquire(ctx, "k", wait, lease) },
		"Lock":    func(ctx context.Context, b *Broker) (*Ticket, error) { return b.Lock(ctx, "k", wait, lease) },
		"Queue":   func(ctx context.Context, b *Broker) (*Ticket, error) { return b.Queue(ctx, "k", wait, lease)() },
	}
	stories := map[string]func(w *world, r *remote, cancel func()){
		"ctx ends, then the connection": func(w *world, r *remote, cancel func()) {
			cancel()
			w.pass(time.Millisecond)
			r.hangUp()
		},
		"the connection ends, then ctx": func(_ *world, r *remote, cancel func()) {
			r.hangUp()
			cancel()
		},
		"ctx ends, and the connection stays silent": func(_ *world, _ *remote, cancel func()) { cancel() },
		"the connection ends, then the wait":        func(_ *world, r *remote, _ func()) { r.hangUp() },
		"the connection stays silent":               func(*world, *remote, func()) {},
	}
	for caller, call := range callers {
		for story, tell := range stories {
			if caller == "Acquire" && !strings.HasPrefix(story, "ctx ends") {
				continue // Its caller is told so, and nothing more is sent.
			}
			t.Run(caller+": "+story, func(t *testing.T) {
				inWorld(t, func(w *world) {
					b, r := w.one()
					ctx, cancel := context.WithCancel(w.Context())
					defer cancel()
					running := w.start(func() (*Ticket, error) { return call(ctx, b) })
					q := r.acquire("k")
					w.change(r.host, func() { r.host.refuse = errors.New("down") })
					tell(w, r, cancel)
					if o := running.result(); !errors.Is(o.err, ErrIndeterminate) {
						w.Fatalf("got %v", o.err)
					}
					w.pass(time.Minute)
					w.change(r.host, func() { r.host.refuse = nil })
					r = w.next(r.host)
					w.calls.Go(r.pongs)
					recall := r.seen(wire.OpRelease)
					if recall.Owner != q.Owner || recall.Token != wire.RecallToken {
						w.Errorf("got %+v, want a recall of owner %d", recall, q.Owner)
					}
					r.released(recall)
					w.settled()
				})
			})
		}
	}
}

func TestRecallEndsWithTheLease(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.one()
		call := w.lock(w.Context(), 5*time.Second)
		w.change(r.host, func() { r.host.refuse = errors.New("down") })
		r.hangUp()
		call.fails(ErrIndeterminate)
		w.pass(31 * time.Second)
		if s := b.Stats(); s.Releases != 0 || s.Lost != 1 || s.Recalled != 0 {
			w.Errorf("stats %+v", s)
		}
	})
}

// The grant is stuck on one connection to a server, and the other one works.
func TestUnansweredWithdrawalIsRecalledElsewhere(t *testing.T) {
	for _, overtakes := range []bool{false, true} {
		inWorld(t, func(w *world) {
			h := w.host("a:1")
			b := w.openWith(Config{Addrs: []string{"a:1"}}, nil)
			stuck, other := w.next(h), w.next(h)
			w.calls.Go(stuck.pongs)
			w.calls.Go(other.pongs)
			ctx, cancel := context.WithCancel(w.Context())
			call := w.start(b.Queue(ctx, "k", time.Minute, time.Minute))
			if len(stuck.requests) == 0 {
				stuck, other = other, stuck
			}
			q := stuck.seen(wire.OpAcquire)
			cancel()
			call.fails(context.Canceled, ErrIndeterminate)
			stuck.seen(wire.OpRelease)
			w.pass(1500 * time.Millisecond)
			recall := other.seen(wire.OpRelease)
			if recall.Owner != q.Owner || recall.Token != wire.RecallToken {
				w.Fatalf("got %+v, want a recall of owner %d", recall, q.Owner)
			}
			if !overtakes {
				other.released(recall)
				stuck.send(wire.Reply{Op: wire.OpTimeout, Owner: q.Owner})
				w.settled()
				return
			}
			// The server has forgotten the recall that overtook the acquire.
			stuck.grant(q, 7)
			other.notHeld(recall)
			if len(stuck.requests) > 0 {
				other = stuck
			}
			release := other.seen(wire.OpRelease)
			if release.Token != 7 {
				w.Errorf("got %+v, want the release of the grant", release)
			}
			other.released(release)
			w.settled()
		})
	}
}

// A grant that nobody wants is given back, however long no server can be reached.
func TestUnwantedGrantIsGivenBackAfterAnOutage(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.one()
		ctx, cancel := context.WithCancel(w.Context())
		call := w.acquire(ctx, "k")
		q := r.acquire("k")
		cancel()
		call.fails(context.Canceled, ErrIndeterminate)
		w.change(r.host, func() { r.host.refuse = errors.New("down") })
		r.grant(q, 7)
		r.hangUp()
		w.pass(20 * time.Second)
		w.change(r.host, func() { r.host.refuse = nil })
		r = w.next(r.host)
		w.calls.Go(r.pongs)
		if release := r.seen(wire.OpRelease); release.Token != 7 {
			w.Errorf("got %+v", release)
		}
	})
}

// A program may recall by itself what Acquire has reported as indeterminate.
func TestReleaseJoinsARecall(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.one()
		ctx, cancel := context.WithCancel(w.Context())
		call := w.acquire(ctx, "k")
		q := r.acquire("k")
		cancel()
		call.fails(context.Canceled, ErrIndeterminate)
		r.hangUp()
		call = w.start(func() (*Ticket, error) { return nil, b.Release(w.Context(), "k", q.Owner, wire.RecallToken) })
		w.next(r.host).recalled(q)
		call.succeeds()
	})
}

// lingering is a connection that notes whether its unsent bytes are to be discarded.
type lingering struct {
	net.Conn
	discards *atomic.Bool
}

func (c lingering) SetLinger(seconds int) error {
	c.discards.Store(seconds == 0)
	return nil
}

// An acquire that the kernel delivered after the close could arrive behind its recall.
func TestUnsentBytesAreDiscardedAtClose(t *testing.T) {
	for _, inFlight := range []bool{false, true} {
		inWorld(t, func(w *world) {
			var discards atomic.Bool
			h := w.host("a:1")
			dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := w.dial(ctx, network, addr)
				return lingering{conn, &discards}, err
			}
			config := Config{Addrs: []string{"a:1", "down:1"}, Dialer: dial}
			w.openWith(config, func(c *core.Config) { c.Sockets.Direct = nil })
			r := w.next(h)
			if inFlight {
				w.acquire(w.Context(), "k")
			}
			w.pass(deadAfter)
			if !r.ended() || discards.Load() != inFlight {
				w.Errorf("acquire in flight: %v; closed: %v; discarded: %v", inFlight, r.ended(), discards.Load())
			}
		})
	}
}
