package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"ticketing.internal/wire"
)

const (
	// replyPatience is how long after the end of its wait an acquire may stay unanswered.
	replyPatience = 10 * time.Second
	// orphanWait is how long after its client has gone a server may still grant an acquire: within that time it notices
	// that the connection is silent.
	orphanWait = 20 * time.Second
)

// errLateGrant is the cause when the lease was nearly over before the grant arrived.
var errLateGrant = errors.New("the grant came too late to be used, and was given back")

// errSilence is the cause when a living connection brought no answer.
var errSilence = fmt.Errorf("no reply by %v after the end of the wait", replyPatience)

// call is one acquire, from the caller's entry to its answer. The caller owns it before enqueue and after it was woken; in
// between b.mu guards it. A caller that gives up leaves it behind, abandoned.
type call struct {
	waiter
	grant // token, domain and deadline once it was granted
	terms
	waitUntil time.Duration // when a serving node must have been found
	resume    func()        // of a Queue: asks again, though its caller may not be waiting yet

	session   *session // nil: parked
	queued    bool     // in the session's queue, and not encoded yet
	abandoned bool     // nobody waits for it: a grant is to be given back
	settled   bool
	pos       uint64        // of its first byte in the session's stream
	sentAt    time.Duration // read before the write
	replyBy   time.Duration
	recallAt  time.Duration // of one that was withdrawn
}

// terms are what a caller asks for, and how. They pass from each of its acquires to the next.
type terms struct {
	wait, lease time.Duration // whole milliseconds, in a call
	began       time.Duration // the wait
	number      uint64        // of acquires up to the first one, which is their order; 0: not sent yet
	retries     bool          // the caller asks again after an answer that passes
	ageless     bool          // the caller wants no place back after a change of leader
	inOrder     bool          // it goes the way of the one before
	forWork     bool          // the caller is Do, so its Ticket needs a workContext

	// Of the acquire before this one.
	retry   bool   // there was one
	refuser string // the address of the node that refused it; "" for none
	group   uint64 // that it was displaced with; 0: none
}

// keepsPlace reports whether the acquire tells its age.
func (t *terms) keepsPlace() bool { return t.wait > 0 && !t.ageless }

func byNumber(a, b *call) int { return cmp.Compare(a.number, b.number) }

// grant is a lock that was granted to an owner.
type grant struct {
	key          string
	owner, token uint64
	domain       domain
	deadline     time.Duration // 0: not known
	place        int           // in Broker.unreleased
}

// Acquire asks for key and returns the Ticket of its grant.
//
// It waits at most wait (0 to 1 h; 0: one immediate attempt) in the key's queue, first come first served. The lease
// (1 s to 250 s) counts from the grant. There is no renewal: longer work uses Lead, which does not
// exclude a lock of the same name.
// The same caller asking twice queues behind itself.
// Both are cut to whole milliseconds, a wait upwards and a lease downwards.
//
// A nil error comes with a Ticket, always. Otherwise the error is one of ErrTimeout, ErrBusy, ErrIndeterminate,
// ErrInvalid and ErrClosed to errors.Is. When ctx ends first, it wraps ctx.Err(), and if the request had been sent it is
// ErrIndeterminate too; a grant that still arrives is given back, and one that never does is recalled.
//
// It is the exact primitive: one request, one answer. Lock also uses the rest of the wait when the answer is one that passes.
func (b *Broker) Acquire(ctx context.Context, key string, wait, lease time.Duration) (*Ticket, error) {
	now := b.sys.clock.Now()
	t, err := b.ask(ctx, key, &terms{wait: wait, lease: lease, began: now}, now)
	return b.unlessLate(ctx, t, err)
}

// TryAcquire is Acquire with wait 0: it never queues.
func (b *Broker) TryAcquire(ctx context.Context, key string, lease time.Duration) (*Ticket, error) {
	return b.Acquire(ctx, key, 0, lease)
}

// ask is an Acquire at now whose wait began before.
func (b *Broker) ask(ctx context.Context, key string, t *terms, now time.Duration) (*Ticket, error) {
	c, err := b.prepare(ctx, key, t, now)
	if err == nil {
		b.send(c, t, now)
	}
	return b.await(ctx, c, err, t.began, now)
}

// prepare makes the call of an ask, or says why there is none.
func (b *Broker) prepare(ctx context.Context, key string, t *terms, now time.Duration) (*call, error) {
	if h := b.set.Hooks.Request; h != nil {
		h(ctx, wire.OpAcquire)
	}
	wait, lease, began := t.wait, t.lease, t.began
	if wait > 0 {
		wait = (wait + time.Millisecond - 1).Truncate(time.Millisecond)
	}
	lease = lease.Truncate(time.Millisecond)
	var text [wire.MaxKey + 1]byte
	asked := wire.Request{Owner: 1, Wait: millis(wait), Lease: millis(lease), Key: text[:copy(text[:], key)]}
	if failure, ok := wire.CheckAcquire(&asked); !ok {
		return nil, fmt.Errorf("acquire %q: %w: %w", key, ErrInvalid, failure)
	}
	if err := ctx.Err(); err != nil {
		return nil, notSent(key, inWords(err, now-began))
	}
	c := b.calls.Get().(*call)
	c.key, c.terms = key, *t
	c.wait, c.lease = wait, lease
	c.waitUntil = b.waitUntil(began, wait)
	return c, nil
}

// send puts an acquire on its way. Those that follow it do not overtake it on the same connection. t are the caller's
// terms, which c was made from.
func (b *Broker) send(c *call, t *terms, now time.Duration) {
	w := waiter{wake: c.wake} // Once b.mu is free, the goroutine of c.resume may own c.
	b.mu.Lock()
	b.stats.Acquires++
	t.number = cmp.Or(t.number, b.stats.Acquires)
	c.number = t.number
	c.owner = max(b.owners.Uint64(), 1)
	turn := b.enqueue(c, now).claim(now)
	b.rejoin(t.group, now)
	t.group = 0
	b.unlock()
	turn.takeTurn(&w)
}

// await returns what becomes of the call of an ask. err: there is none.
func (b *Broker) await(ctx context.Context, c *call, err error, began, now time.Duration) (t *Ticket, _ error) {
	if err == nil {
		t, err = b.answered(ctx, c, began)
	}
	if h := b.set.Hooks.Reply; h != nil {
		h(ctx, wire.OpAcquire, err, b.sys.clock.Now()-now)
	}
	return t, err
}

func (b *Broker) answered(ctx context.Context, c *call, began time.Duration) (*Ticket, error) {
	if c.sleep(ctx) {
		return b.outcome(c)
	}
	return b.giveUp(inWords(ctx.Err(), b.sys.clock.Now()-began), c)
}

// waitUntil is when an acquire must have found a serving node.
func (b *Broker) waitUntil(began, wait time.Duration) time.Duration {
	if wait == 0 {
		wait = b.set.TryFor
	}
	return began + wait
}

// millis is d as the protocol says it. What does not fit, or is negative, is out of all its ranges.
func millis(d time.Duration) uint32 {
	return uint32(min(uint64(d)/uint64(time.Millisecond), math.MaxUint32))
}

// enqueue queues an acquire with a session, which it returns. Without a session it parks the acquire, or fails it, and returns nil.
// b.mu is held.
func (b *Broker) enqueue(c *call, now time.Duration) *session {
	c.session = nil
	switch {
	case b.closed:
		b.handBack(c, notSent(c.key, ErrClosed))
		return nil
	case len(b.routes) == 0 || b.waitsForGroup(c, now):
		b.parked = append(b.parked, c)
		b.sweepBy(c.waitUntil)
		return nil
	case b.twoDomains():
		b.handBack(c, unreached(c.key, b.obstacles()))
		return nil
	}
	s := b.orderedRoute(c)
	if !c.inOrder || len(s.calls) >= s.inFlight {
		s = b.route(true, now)
	}
	if s == nil {
		b.handBack(c, newBusyError(c.key, wire.BusyTooManyInFlight, 0, b.routes[0].peer.addr, nil))
		return nil
	}
	c.session, c.queued = s, true
	s.calls[c.owner] = c
	s.acquireQueue = append(s.acquireQueue, c)
	if s.stuck(now) || !s.featuresKnown {
		b.sweepBy(c.waitUntil)
	}
	b.sweepBy(now + sweepBusy)
	return s
}

// waitLeft is what is left of the wait, but at least a millisecond: an acquire that may wait is never sent as one that may not.
func (c *call) waitLeft(now time.Duration) time.Duration {
	if c.wait == 0 {
		return 0
	}
	left := (c.waitUntil - now + time.Millisecond - 1).Truncate(time.Millisecond)
	return min(max(left, time.Millisecond), c.wait)
}

// answer settles an acquire with its reply. b.mu is held.
func (s *session) answer(c *call, r *wire.Reply, now time.Duration) error {
	b := s.b
	if r.Op == wire.OpGranted && r.Token == 0 {
		return fmt.Errorf("a grant without a token: %w", wire.Malformed)
	}
	delete(s.calls, c.owner)
	millis := time.Duration(r.Millis) * time.Millisecond
	switch r.Op {
	case wire.OpGranted:
		c.token, c.domain = r.Token, b.domain
		c.deadline = deadline(c.sentAt, now, millis, c.lease)
		if c.abandoned || now >= c.deadline {
			b.compensate(c, now)
			b.handBack(c, b.indeterminate(c, errLateGrant))
			break
		}
		b.unreleased.add(&c.grant)
		b.handBack(c, nil)
	case wire.OpTimeout:
		b.handBack(c, &TimeoutError{Key: c.key, HolderLeft: millis, ownKey: b.unreleased.has(c.key, now)})
	case wire.OpBusy:
		b.handBack(c, newBusyError(c.key, wire.Busy(r.Code), millis, s.peer.addr, nil))
	default:
		switch failure := wire.Failure(r.Code); failure {
		case wire.InvalidKey, wire.InvalidWait, wire.InvalidLease, wire.InvalidOwner:
			b.handBack(c, fmt.Errorf("acquire %q: the server says: %w: %w", c.key, ErrInvalid, invalidReason(r)))
		default: // also a code that this version does not know: then nothing is known
			b.lose(c, failure, now)
		}
	}
	return nil
}

// deadline is a moment before which the lease cannot have ended, whatever the server's clock says: the node read the request
// after sentAt, and applied the grant no earlier than waited after that. The margin is for clocks that run at different
// rates and for stamps in whole milliseconds. waited is cut to the time that passed here, because more than that is the
// error of a clock.
func deadline(sentAt, now, waited, lease time.Duration) time.Duration {
	waited = min(waited, now-sentAt)
	return sentAt + waited + lease - deadlineMargin - lease/100 - waited/1000
}

const deadlineMargin = 50 * time.Millisecond

// handBack hands an acquire, which is in no table any more, back to its caller, if it still has one. Without an err it was granted.
// b.mu is held.
func (b *Broker) handBack(c *call, err error) {
	if c.abandoned {
		b.recycle(c)
		return
	}
	c.session, c.err, c.settled = nil, err, true
	if err != nil {
		b.displace(c, err)
	}
	switch {
	case err == nil:
		b.stats.Granted++
	case errors.Is(err, ErrTimeout):
		b.stats.TimedOut++
	case errors.Is(err, ErrBusy):
		b.stats.Busy++
	case errors.Is(err, ErrIndeterminate):
		b.stats.Indeterminate++
	}
	b.ready.add(&c.waiter)
}

func (b *Broker) recycle(c *call) {
	*c = call{waiter: waiter{wake: c.wake}}
	b.calls.Put(c)
}

// outcome turns a settled acquire into what the caller gets.
func (b *Broker) outcome(c *call) (*Ticket, error) {
	defer b.recycle(c)
	if c.err != nil {
		return nil, c.err
	}
	var t *Ticket
	if c.forWork {
		t = newWorkTicket()
	} else {
		t = new(Ticket)
	}
	t.broker = b
	t.release = release{ticket: t, grant: c.grant}
	return t, nil
}

// unlessLate returns t and err, unless the caller has resumed only after the deadline of t. Then it releases t.
func (b *Broker) unlessLate(ctx context.Context, t *Ticket, err error) (*Ticket, error) {
	if err != nil || !t.expired() {
		return t, err
	}
	_ = t.Release(ctx) // If this fails, the lease is about to end on the server too.
	return nil, &IndeterminateError{Owner: t.Owner(), Key: t.Key(), Until: b.sys.clock.Wall(), Cause: errLateGrant}
}

// notSent is the error for an acquire that no server has heard of.
func notSent(key string, cause error) error {
	return fmt.Errorf("acquire %q: not sent: %w", key, cause)
}

// indeterminate is the error for an acquire that was sent and not answered.
func (b *Broker) indeterminate(c *call, cause error) *IndeterminateError {
	until := b.sys.clock.Wall().Add(c.mayStand(b.sys.clock.Now()))
	return &IndeterminateError{Owner: c.owner, Key: c.key, Until: until, Cause: cause}
}

// mayStand returns for how long after now a grant of an unanswered acquire may stand. A server that still has the
// acquire can grant it until the wait ends or it notices that the connection is silent; then the lease runs.
func (c *call) mayStand(now time.Duration) time.Duration {
	waits := min(max(0, c.replyBy-replyPatience-now), orphanWait)
	return waits + c.lease + c.lease/100 + deadlineMargin
}

// giveUp ends an acquire whose caller's ctx has ended, with over. If the answer has arrived by then, that counts.
func (b *Broker) giveUp(over error, c *call) (*Ticket, error) {
	b.mu.Lock()
	if c.settled {
		b.unlock()
		<-c.wake
		return b.outcome(c)
	}
	err := notSent(c.key, over)
	switch {
	case c.session == nil: // parked
		b.sweepBy(b.sys.clock.Now())
	case !c.queued:
		b.stats.Indeterminate++
		err = b.indeterminate(c, over)
		c.session.withdraw(c, b.sys.clock.Now())
	}
	c.abandoned = true
	b.unlock()
	return nil, err
}
