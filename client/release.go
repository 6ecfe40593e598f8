package client

import (
	"context"
	"fmt"
	"time"

	"ticketing.internal/wire"
)

const (
	releaseTime  = 5 * time.Second        // a release is given up that long after it was called for
	releaseRetry = time.Second            // without an answer it is sent again
	releasePause = 100 * time.Millisecond // before it is sent again after a refusal

	// overtakePatience is how long "not held" waits for an R on another connection. A server that stood still
	// reads all its connections at once, and may carry out a later attempt before the first.
	overtakePatience = 250 * time.Millisecond
)

// release is a grant that is being given back, for its holder or as a compensation. It is guarded by b.mu, but the grant of a
// ticket never changes.
type release struct {
	grant
	ticket *Ticket // of the holder; nil where the Broker has none

	over   bool // the server has said that the grant is no more
	called bool // by the holder
	lost   bool // if it is a recall, Stats.Recalled counts it
	queued bool // in the queue of its session

	earlier *attempts // nil until an attempt was left without an answer

	session  *session      // the one that carries it; nil: it waits for one
	pos      uint64        // of the first byte in the session's stream
	retryAt  time.Duration // when to try again
	giveUpAt time.Duration
	waiters  waiters
}

// Release gives back a grant that is known by its key, owner and token alone, such as one that another process made.
// Its errors are those of Ticket.Release, and ErrInvalid.
func (b *Broker) Release(ctx context.Context, key string, owner, token uint64) error {
	r := wire.Request{Op: wire.OpRelease, Owner: owner, Token: token, Key: []byte(key)}
	if f, ok := wire.CheckRelease(&r); !ok {
		return fmt.Errorf("release %q: %w: %w", key, ErrInvalid, f)
	}
	if token == 0 {
		return fmt.Errorf("release %q: %w: no grant has the token 0", key, ErrInvalid)
	}
	given := &release{grant: grant{key: key, owner: owner, token: token}, called: true, lost: true}
	b.mu.Lock()
	if running := b.releases[owner]; running != nil && running.key == key && running.token == wire.RecallToken {
		given = running // The Broker recalls that acquire already.
	}
	b.unlock()
	return b.release(ctx, given)
}

// release starts r unless it is under way, and waits for its end.
func (b *Broker) release(ctx context.Context, r *release) error {
	began := b.sys.clock.Now()
	if h := b.set.Hooks.Request; h != nil {
		h(ctx, wire.OpRelease)
	}
	err := b.awaitRelease(ctx, r, began)
	if err != nil {
		err = fmt.Errorf("release %q: %w", r.key, err)
	}
	if h := b.set.Hooks.Reply; h != nil {
		h(ctx, wire.OpRelease, err, b.sys.clock.Now()-began)
	}
	return err
}

func (b *Broker) awaitRelease(ctx context.Context, r *release, began time.Duration) error {
	b.mu.Lock()
	if !r.called {
		r.called = true
		r.ticket.releasedAt.Store(int64(began))
		b.unreleased.remove(&r.grant)
		b.unwatch(r.ticket)
	}
	var s *session
	if b.releases[r.owner] != r {
		if err := b.enlist(r, began); err != nil {
			b.unlock()
			return err
		}
		s = b.assign(r, began)
	}
	w := b.waiters.Get().(*waiter)
	r.waiters.add(w)
	turn := s.claim(began)
	b.unlock()
	turn.takeTurn(w)

	if !w.sleep(ctx) {
		b.mu.Lock()
		gone := r.waiters.remove(w)
		b.unlock()
		if gone {
			b.waiters.Put(w)
			return fmt.Errorf("%w: %w", ErrUnconfirmed, inWords(ctx.Err(), b.sys.clock.Now()-began))
		}
		<-w.wake // it was settled at the same moment
	}
	err := w.err
	w.err = nil
	b.waiters.Put(w)
	return err
}

// enlist puts r into the bounded queue of releases. b.mu is held.
func (b *Broker) enlist(r *release, now time.Duration) error {
	switch {
	case b.closed:
		return fmt.Errorf("%w: %w", ErrUnconfirmed, ErrClosed)
	case r.over:
		return ErrNotHeld
	case b.releases[r.owner] != nil:
		return fmt.Errorf("%w: owner %d is being released already", ErrUnconfirmed, r.owner)
	case len(b.releases) >= b.sys.maxReleases:
		b.stats.Unconfirmed++
		return fmt.Errorf("%w: %d releases are under way, and no more can be queued", ErrUnconfirmed, len(b.releases))
	}
	if r.earlier != nil && r.earlier.unmatched != b.stats.Unmatched {
		r.earlier.loseAll() // Their answers may have come while nobody waited for them.
	}
	r.giveUpAt = now + releaseTime
	b.releases[r.owner] = r
	return nil
}

// assign queues r with a serving session and returns it. Without one, r waits and assign returns nil. b.mu is held.
func (b *Broker) assign(r *release, now time.Duration) *session {
	if r.isGone() {
		return nil
	}
	r.leaveAttempt()
	r.retryAt = now + releaseRetry
	b.sweepBy(r.retryAt)
	s := b.route(false, now)
	if s != nil && s.awaitsAcquireOf(r) {
		s = b.nextRoute(false, now)
	}
	if s == nil || s.awaitsAcquireOf(r) {
		return nil
	}
	s.releasing++
	r.session, r.queued = s, true
	s.releaseQueue = append(s.releaseQueue, r)
	return s
}

// isGone reports whether r was answered N, and only waits for the answers to its other attempts. b.mu is held.
func (r *release) isGone() bool { return r.earlier != nil && r.earlier.gone }

// awaitsAcquireOf reports whether r recalls an acquire that is in flight on s. Until that is answered, its owner names
// nothing else there. b.mu is held.
func (s *session) awaitsAcquireOf(r *release) bool { return r.ticket == nil && s.calls[r.owner] != nil }

// detach takes r from its session. b.mu is held.
func (r *release) detach() {
	if r.session != nil {
		r.session.releasing--
	}
	r.session, r.queued = nil, false
}

// leaveAttempt takes r from its session before the answer has come, and remembers the attempt if it may have been
// sent. b.mu is held.
func (r *release) leaveAttempt() {
	if s := r.session; s != nil && !r.queued && r.pos < s.handed {
		if r.earlier == nil {
			r.earlier = new(attempts)
		}
		r.earlier.open = append(r.earlier.open, s)
	}
	r.detach()
}

// moveReleases moves to other sessions the releases that s carries, because s has ended or does not lead. b.mu is held.
func (b *Broker) moveReleases(s *session, now time.Duration) {
	if s.releasing == 0 {
		return
	}
	for _, r := range b.releases {
		if r.session == s {
			b.assign(r, now).flushSoon()
		}
	}
}

// releaseAnswered takes an R or N. Whichever attempt it answers, owner and token say which grant it is about. b.mu is held.
func (s *session) releaseAnswered(reply *wire.Reply, now time.Duration) {
	b := s.b
	r := b.releases[reply.Owner]
	switch {
	case r == nil || r.token != reply.Token:
		b.stats.Unmatched++
	case reply.Op == wire.OpReleased:
		b.settleRelease(r, nil)
	case r.earlier == nil || r.ticket == nil:
		b.settleRelease(r, ErrNotHeld)
	default:
		r.leaveAttempt()
		r.earlier.notHeld(s, now < r.deadline && r.domain == b.domain)
		if !r.earlier.excusable {
			r.giveUpAt = min(r.giveUpAt, now+overtakePatience)
		}
		b.maybeConclude(r, now)
	}
}

// maybeConclude settles a release that was answered N, unless it is worth waiting for the answers to its other
// attempts. b.mu is held.
func (b *Broker) maybeConclude(r *release, now time.Duration) {
	if now >= r.giveUpAt {
		r.earlier.loseAll()
	}
	switch r.earlier.loseEnded(); {
	case len(r.earlier.open) > 0:
		b.sweepBy(r.giveUpAt)
	case r.earlier.lost && r.earlier.excusable:
		b.settleRelease(r, nil)
	default:
		b.settleRelease(r, ErrNotHeld)
	}
}

// releaseRefused takes a B or an E: r is tried again after a pause. b.mu is held.
func (s *session) releaseRefused(reply *wire.Reply, now time.Duration) {
	b := s.b
	r := b.releases[reply.Owner]
	if r != nil && r.earlier != nil && r.earlier.refused(s, reply.Op) {
		if r.isGone() {
			b.maybeConclude(r, now)
		}
		return
	}
	if r == nil || r.session != s || r.queued {
		b.stats.Unmatched++
		return
	}
	code := wire.Failure(reply.Code)
	switch {
	case reply.Op == wire.OpBusy: // This attempt had no effect.
		r.detach()
	case code == wire.InvalidKey || code == wire.InvalidOwner:
		b.settleRelease(r, fmt.Errorf("%w: %w", ErrInvalid, code))
		return
	default:
		if r.leaveAttempt(); r.earlier != nil { // nil: the write has failed, so this E is about something else
			r.earlier.refused(s, reply.Op)
		}
	}
	r.retryAt = now + max(releasePause, time.Duration(reply.Millis)*time.Millisecond)
	b.sweepBy(r.retryAt)
}

// settleRelease ends r and tells all who wait for it. b.mu is held.
func (b *Broker) settleRelease(r *release, err error) {
	r.over = err == nil || err == ErrNotHeld
	if r.over {
		r.detach()
		r.earlier = nil
	} else if r.leaveAttempt(); r.earlier != nil {
		r.earlier.unmatched = b.stats.Unmatched
	}
	switch {
	case r.token == wire.RecallToken:
		if r.over && r.lost {
			b.stats.Recalled++
		}
	case err == nil:
		b.stats.Released++
	case r.over:
		b.stats.NotHeld++
	default:
		b.stats.Unconfirmed++
	}
	delete(b.releases, r.owner)
	for w := r.waiters.take(); w != nil; w = r.waiters.take() {
		w.err = err
		b.ready.add(w)
	}
}

// sweepReleases tries again and gives up what is due. b.mu is held.
func (b *Broker) sweepReleases(now time.Duration) {
	for _, r := range b.releases {
		if r.isGone() {
			b.maybeConclude(r, now)
			continue
		}
		if now >= r.giveUpAt {
			b.settleRelease(r, ErrUnconfirmed)
			continue
		}
		if now >= r.retryAt {
			b.assign(r, now).flushSoon()
		}
		b.sweepBy(min(r.giveUpAt, r.retryAt))
	}
}
