package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

const (
	minPause = 50 * time.Millisecond // before a node is asked again, whatever it says
	maxPause = time.Second           // the same, where the server names no time
)

// Lock is Acquire that uses the whole wait. After an answer that passes by itself (no leader, a restart, a limit) it asks
// again: at once if another node serves, else after a pause. After a lost answer it first recalls what may have been
// granted. After a change of leader a waiter gets its place back when it asks again; until then others may be
// served. With wait 0 it goes on for Config.TryFor.
//
// Its errors are those of Acquire, for the reason that stood until the end of the wait. ErrTimeout that is ErrIndeterminate
// too says that a recall was not answered: the holder may be this caller's own lost grant. If the caller
// resumes only after the deadline of its grant, Lock releases it and returns ErrIndeterminate.
func (b *Broker) Lock(ctx context.Context, key string, wait, lease time.Duration) (*Ticket, error) {
	t, err := b.lock(ctx, key, terms{wait: wait, lease: lease})
	return b.unlessLate(ctx, t, err)
}

func (b *Broker) lock(ctx context.Context, key string, t terms) (*Ticket, error) {
	t.began, t.retries = b.sys.clock.Now(), true
	ticket, err := b.ask(ctx, key, &t, t.began)
	return b.insist(ctx, key, &t, ticket, err)
}

// Queue is Lock in two steps. It returns as soon as the acquire is on its way; the function that it returns waits for the
// outcome, and must be called once. Acquires of one key that queue are granted in the order of these calls. They keep
// their place at a change of leader as those of Lock do, also before the function is called.
func (b *Broker) Queue(ctx context.Context, key string, wait, lease time.Duration) func() (*Ticket, error) {
	t := terms{wait: wait, lease: lease, began: b.sys.clock.Now(), retries: true, inOrder: true}
	c, err := b.prepare(ctx, key, &t, t.began)
	var (
		taken  atomic.Bool // by the caller, or by the Broker when it has to ask again
		done   = make(chan struct{})
		ticket *Ticket
	)
	finish := func() {
		if taken.CompareAndSwap(false, true) {
			defer close(done)
			ticket, err = b.await(ctx, c, err, t.began, t.began)
			ticket, err = b.insist(ctx, key, &t, ticket, err)
		}
	}
	if err == nil {
		c.resume = finish
		b.send(c, &t, t.began)
	}
	return func() (*Ticket, error) {
		finish()
		<-done
		return b.unlessLate(ctx, ticket, err)
	}
}

// insist returns ticket, or, as long as it makes sense after err, asks again.
func (b *Broker) insist(ctx context.Context, key string, t *terms, ticket *Ticket, err error) (*Ticket, error) {
	if err == nil {
		return ticket, nil
	}
	defer b.leaveGroup(t)
	p := patience{b: b, began: t.began, until: b.waitUntil(t.began, t.wait), pause: minPause}
	t.retry, t.inOrder = true, t.keepsPlace()
	for err != nil {
		if group := groupOf(err); group != nil {
			t.group = *group
		}
		t.refuser = ""
		if busy, ok := err.(*BusyError); ok {
			t.refuser = busy.refuser
		}
		if err := p.outlast(ctx, err); err != nil {
			return nil, err
		}
		ticket, err = b.ask(ctx, key, t, b.sys.clock.Now())
	}
	return ticket, nil
}

// patience is what a Lock knows between two acquires.
type patience struct {
	b     *Broker
	began time.Duration
	until time.Duration // the end of the wait
	pause time.Duration // the next one, where the server names no time
	hop   time.Duration // when another node may be asked at once again: two that refuse must not be asked in turn without end
}

// outlast returns nil when it makes sense to ask again after err, and else what the caller gets.
func (p *patience) outlast(ctx context.Context, err error) error {
	var lost *IndeterminateError
	var busy *BusyError
	switch {
	case errors.Is(err, ErrClosed), ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return err
	case errors.As(err, &lost):
		if err := p.recall(ctx, lost); err != nil {
			return err
		}
		busy = unreached(lost.Key, lost.Cause) // now it is known to hold nothing
	case !errors.As(err, &busy):
		return err
	}
	return p.rest(ctx, busy)
}

// rest waits until it makes sense to ask again after busy. An error says that there is no more time for that.
func (p *patience) rest(ctx context.Context, busy *BusyError) error {
	now := p.b.sys.clock.Now()
	delay := busy.RetryAfter
	if busy.hint == 0 {
		delay = p.pause
		p.pause = min(2*p.pause, maxPause)
	}
	left := p.until - now
	// Clients that were refused together do not come back together. None comes sooner than it was told, or too late.
	delay += time.Duration(p.b.sys.random() * float64(max(0, min(delay, maxPause, left-delay))) / 2)
	timer := time.NewTimer(min(delay, left))
	defer timer.Stop()
	for elsewhere := false; ; {
		var changed <-chan struct{}
		if !elsewhere {
			elsewhere, changed = p.b.servesBeside(busy.refuser)
			if elsewhere {
				now = p.b.sys.clock.Now()
				timer.Reset(min(max(0, p.hop-now), p.until-now))
				p.hop = max(p.hop, now) + minPause
			}
		}
		select {
		case <-changed:
		case <-p.b.dialing.Done():
			return nil // The next acquire says that the Broker is closed.
		case <-timer.C:
			if p.b.sys.clock.Now() >= p.until {
				return busy
			}
			return nil
		case <-ctx.Done():
			return fmt.Errorf("%w; %w", busy, p.over(ctx))
		}
	}
}

// over is the error of ctx, which has ended.
func (p *patience) over(ctx context.Context) error {
	return inWords(ctx.Err(), p.b.sys.clock.Now()-p.began)
}

// servesBeside reports whether a node other than that at addr serves, and returns what tells of the next change.
func (b *Broker) servesBeside(addr string) (bool, <-chan struct{}) {
	b.mu.Lock()
	defer b.unlock()
	return slices.ContainsFunc(b.routes, func(s *session) bool { return s.peer.addr != addr }), b.changed
}

// recall has the servers take back what a lost acquire may have been granted. nil: it holds nothing any more, and never will.
func (p *patience) recall(ctx context.Context, lost *IndeterminateError) error {
	now := p.b.sys.clock.Now()
	limited, cancel := context.WithTimeout(ctx, p.until-now)
	defer cancel()
	for {
		err := p.b.awaitRelease(limited, p.b.recalling(lost), now)
		switch {
		case err == nil, errors.Is(err, ErrNotHeld):
			return nil
		case errors.Is(err, ErrClosed):
			return fmt.Errorf("%w; gave up: %w", lost, ErrClosed)
		}
		select { // before the next try: perhaps no more releases can be queued
		case <-time.After(minPause):
		case <-limited.Done():
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w; %w", lost, p.over(ctx))
		}
		if limited.Err() != nil {
			return fmt.Errorf("%w, or granted to this caller and the answer lost: %w", &TimeoutError{Key: lost.Key}, lost)
		}
		now = p.b.sys.clock.Now()
	}
}

// recalling returns the release that ends whatever lost was granted. One that is under way, because the grant came too late, is that.
func (b *Broker) recalling(lost *IndeterminateError) *release {
	b.mu.Lock()
	defer b.unlock()
	if r := b.releases[lost.Owner]; r != nil {
		return r
	}
	if lost.recall != nil {
		return lost.recall
	}
	return newRecall(lost.Key, lost.Owner)
}
