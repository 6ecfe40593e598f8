package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"ticketing.internal/wire"
)

// Forever is the wait of a candidate that never gives up. It is for Lead alone: Lock refuses it.
const Forever time.Duration = math.MaxInt64

// The range of the limit of a lead.
const (
	minLeadLimit = time.Millisecond
	maxLeadLimit = 366 * 24 * time.Hour
)

// ErrLeadLost says that a tenure ended before its work did. Another client may lead.
var ErrLeadLost = errors.New("the lead was lost")

// Lead waits until this client is the only leader of name, and calls work. It leads for as long as work takes.
//
// The wait is 0 (one attempt) to 1 h, or Forever. Candidates are served in no particular order. The lease is 3 s to
// 250 s: a leader that dies is followed within that time, and a leader rides out an outage of two thirds of it. The
// name is a key of at most 121 bytes. A lock and a lead of one name do not exclude each other.
//
// work is called at most once, and must stop when its context ends. That happens when the lead is lost (the cause is
// then ErrLeadLost), and when ctx ends. After the end of ctx the client still leads until work has returned.
//
// If work was not called, the error is one of those of Lock. Otherwise it is what work returned, joined with
// ErrLeadLost and its reason if the lead was lost, or with ErrUnconfirmed if the last release got no answer. nil means
// that this client led until work returned.
func (b *Broker) Lead(
	ctx context.Context, name string, wait, lease time.Duration, work func(ctx context.Context, l *Leadership) error,
) error {
	return b.lead(ctx, name, wait, lease, 0, work)
}

// LeadWithLimit is Lead for work that must not lead for ever if it hangs. The limit is 1 ms to 366 days, and counts
// from the moment at which this client begins to lead.
//
// At the limit the context of work ends with the cause ErrLeadLost, and the lead is released at once, even if work
// still runs. So work should fence its writes. The error is then ErrLeadLost, with a message that names the limit.
func (b *Broker) LeadWithLimit(
	ctx context.Context, name string, wait, lease, limit time.Duration,
	work func(ctx context.Context, l *Leadership) error,
) error {
	if limit < minLeadLimit || limit > maxLeadLimit {
		return fmt.Errorf("lead %q: %w: a limit of %v: a lead allows 1ms to 366 days", name, ErrInvalid, limit)
	}
	return b.lead(ctx, name, wait, lease, limit, work)
}

// lead is LeadWithLimit, where a limit of 0 means none.
func (b *Broker) lead(
	ctx context.Context, name string, wait, lease, limit time.Duration,
	work func(ctx context.Context, l *Leadership) error,
) (err error) {
	if err := checkLead(name, wait, lease); err != nil {
		return fmt.Errorf("lead %q: %w: %w", name, ErrInvalid, err)
	}
	if err := ctx.Err(); err != nil {
		return notSent(name, inWords(err, 0))
	}
	l := newLeadership(ctx, b, name, wait, lease, limit)
	defer l.cancelWork(nil)
	if err := l.campaign(ctx); err != nil {
		return err
	}
	defer func() { // also when work panics
		l.step(l.state.end)
		<-l.done
		if ending := l.ending(); ending != nil {
			err = errors.Join(err, ending)
		}
	}()
	return work(leadContext{l.workContext, l}, l)
}

func checkLead(name string, wait, lease time.Duration) error {
	switch suffix := len(wire.LeadKey("", 0)); {
	case len(name) > wire.MaxKey-suffix:
		return fmt.Errorf("the name has %d bytes, and a lead allows %d: %w",
			len(name), wire.MaxKey-suffix, wire.InvalidKey)
	case !wire.ValidKey([]byte(name)):
		return wire.InvalidKey
	case wait != Forever && (wait < 0 || wait > wire.MaxWaitMillis*time.Millisecond):
		return fmt.Errorf("a wait of %v: a lead allows 0s to 1h, or Forever: %w", wait, wire.InvalidWait)
	case lease < minLeadLease || lease > wire.MaxLeaseMillis*time.Millisecond:
		return fmt.Errorf("a lease of %v: a lead allows 3s to 250s: %w", lease, wire.InvalidLease)
	}
	return nil
}

// Leadership is one tenure of a leader. It is safe for concurrent use.
type Leadership struct {
	// Immutable after newLeadership.
	broker      *Broker
	forever     bool
	releases    context.Context // has the values of the caller's context, and never ends
	acquires    context.Context // the same, and ends at opWithdraw
	withdraw    context.CancelFunc
	workContext context.Context
	cancelWork  context.CancelCauseFunc
	ignoreClose func() bool   // stops watching for the end of the Broker
	done        chan struct{} // closed when state.done

	// Guarded by mu, which is taken before Broker.mu.
	mu       sync.Mutex
	state    *leadState
	timer    *time.Timer   // calls tick
	extended chan struct{} // closed and replaced when the deadline moves forward, first when the tenure begins
	obstacle error         // what kept the next key away, at the moment of the loss
}

func newLeadership(ctx context.Context, b *Broker, name string, wait, lease, limit time.Duration) *Leadership {
	l := &Leadership{
		broker:   b,
		forever:  wait == Forever,
		releases: context.WithoutCancel(ctx),
		done:     make(chan struct{}),
		state:    newLeadState(name, wait, lease, b.sys.clock.Now()),
		extended: make(chan struct{}),
	}
	l.state.limit = limit
	l.acquires, l.withdraw = context.WithCancel(l.releases)
	l.workContext, l.cancelWork = context.WithCancelCause(ctx)
	l.timer = time.AfterFunc(never, l.tick)
	l.mu.Lock() // If the Broker is closed already, abort is called at once.
	defer l.mu.Unlock()
	l.ignoreClose = context.AfterFunc(b.dialing, func() { l.abort(ErrClosed) })
	return l
}

// Token returns the fencing token of the tenure. It does not change, and each later leader has a larger one.
func (l *Leadership) Token() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.token
}

// Deadline returns the moment until which no other client can lead. It moves forward while this one leads, and lies
// in the past once the tenure is over. Like that of a Ticket it is worked out anew at each call: do not keep it.
func (l *Leadership) Deadline() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.broker.wallTime(l.state.deadline)
}

// Extended returns a channel that is closed when Deadline next moves forward. To miss no move, call it before Deadline.
func (l *Leadership) Extended() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.extended
}

// LeaveToLease stops extending the lead, and keeps the client from releasing it, also when the work returns and at the
// limit. The tenure lasts until its present Deadline, and the next leader begins when the lease has ended on the
// server. It is no error if the work returns before that Deadline. The call has no effect on a lead that has ended.
func (l *Leadership) LeaveToLease() { l.step(l.state.leave) }

// Release gives the lead up, also after LeaveToLease, and ends the context of the work with the cause ErrReleased.
// Most programs need not call it, because Lead releases when the work returns. Its error is ErrLeadLost if the lead
// was lost before, and otherwise one of those of Ticket.Release.
func (l *Leadership) Release(ctx context.Context) error {
	l.tick() // A loss that is already due remains the cause.
	l.cancelWork(ErrReleased)
	l.step(l.state.end)
	l.mu.Lock()
	left := l.state.takeLeftKey(l.broker.sys.clock.Now())
	l.mu.Unlock()
	var err error
	if left != nil {
		err = left.Release(ctx)
	}
	select {
	case <-l.done:
		return cmp.Or(l.ending(), err)
	case <-ctx.Done():
		return fmt.Errorf("lead %q: %w: %w", l.state.name, ErrUnconfirmed, ctx.Err())
	}
}

// campaign returns nil when the tenure has begun. After an error nothing is under way any more.
func (l *Leadership) campaign(ctx context.Context) error {
	began, elected := l.broker.sys.clock.Now(), l.Extended()
	l.tick()
	select {
	case <-elected:
		if l.confirmTenure() {
			return nil
		}
		<-l.done
	case <-l.done:
	case <-ctx.Done():
		over := inWords(ctx.Err(), l.broker.sys.clock.Now()-began)
		l.step(func(now time.Duration) {
			if l.state.phase != leadEnding {
				l.state.failure = over
				l.state.end(now)
			}
		})
		<-l.done
	}
	s := l.state
	if s.failure == nil {
		return nil
	}
	if timeout, ok := s.failure.(*TimeoutError); ok { // The leader may have held the other key at that moment.
		s.failure = &TimeoutError{Key: timeout.Key, HolderLeft: timeout.HolderLeft, ownKey: l.broker.leads(s.name)}
	}
	return &campaignError{name: s.name, cause: s.failure, keyMayRemain: s.keyMayRemain}
}

// confirmTenure reports whether the tenure still lasts when the caller resumes. If not, the campaign has failed.
func (l *Leadership) confirmTenure() (lasts bool) {
	l.step(func(now time.Duration) { lasts = l.state.confirm(now) })
	return lasts
}

// leads reports whether this client holds a key of the lead name.
func (b *Broker) leads(name string) bool {
	b.mu.Lock()
	defer b.unlock()
	now := b.sys.clock.Now()
	return b.unreleased.has(wire.LeadKey(name, 0), now) || b.unreleased.has(wire.LeadKey(name, 1), now)
}

// campaignError says why a candidate has not become the leader.
type campaignError struct {
	name         string
	cause        error
	keyMayRemain bool // see leadState
}

func (e *campaignError) Error() string { return fmt.Sprintf("lead %q: %v", e.name, e.cause) }
func (e *campaignError) Unwrap() error { return e.cause }

// ending returns what is to be said of the tenure, once l.done is closed.
func (l *Leadership) ending() error {
	switch s := l.state; {
	case l.obstacle == errOtherDomain:
		return fmt.Errorf("lead %q: %w: %w", s.name, ErrLeadLost, errOtherDomain)
	case s.loss == errNoNextKey:
		return fmt.Errorf("lead %q: %w: %w: %s", s.name, ErrLeadLost, s.loss, l.obstacle.Error())
	case s.loss != nil:
		return fmt.Errorf("lead %q: %w: %w", s.name, ErrLeadLost, s.loss)
	case s.unconfirmed != nil:
		return fmt.Errorf("lead %q: %w", s.name, s.unconfirmed)
	}
	return nil
}

func (l *Leadership) tick() { l.step(l.state.tick) }

func (l *Leadership) abort(err error) { l.step(func(now time.Duration) { l.state.abort(now, err) }) }

// step gives the state one input, and does what follows from it. It never waits for the network.
func (l *Leadership) step(input func(now time.Duration)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.state
	if s.done() {
		return
	}
	now, deadline, wasLost := l.broker.sys.clock.Now(), s.deadline, s.loss != nil
	held := s.held // The input may release it.
	input(now)
	if s.loss != nil && !wasLost { // The work is told before its key is released.
		l.cancelWork(ErrLeadLost)
		l.obstacle = l.broker.leadObstacle(&held.release.grant)
	}
	for _, a := range s.takeActions() {
		go l.perform(a)
	}
	if s.deadline > deadline {
		close(l.extended)
		l.extended = make(chan struct{})
	}
	if next := s.nextTick(); next != never {
		l.timer.Reset(min(next-now, recheck)) // Timers stand still while the machine is suspended.
	} else {
		l.timer.Stop()
	}
	if s.done() {
		l.withdraw()
		l.ignoreClose()
		close(l.done)
	}
}

// perform makes one request, and gives the state its outcome.
func (l *Leadership) perform(a leadAction) {
	switch a.op {
	case opWithdraw:
		l.withdraw()
	case opRelease, opReleaseCheck, opReleaseAgain:
		err := a.ticket.Release(l.releases)
		if errors.Is(err, ErrClosed) {
			l.abort(ErrClosed)
		} else if errors.Is(err, ErrUnconfirmed) {
			<-time.After(minPause) // It may be repeated, and fails at once while the queue of releases is full.
		}
		l.step(func(now time.Duration) { l.state.released(now, a, err) })
	default:
		t, permanent, err := l.acquire(a)
		l.step(func(now time.Duration) {
			if err != nil {
				l.state.refused(now, err, permanent)
			} else {
				l.state.granted(now, t)
			}
		})
	}
}

// acquire makes an acquire. permanent says that its error will not pass.
func (l *Leadership) acquire(a leadAction) (t *Ticket, permanent bool, err error) {
	if l.forever && a.op == opCampaign && a.wait > 0 { // Nothing else would report a wrong secret.
		if err := l.broker.WaitReady(l.acquires); errors.Is(err, ErrAuth) {
			return nil, true, unreached(a.key, err)
		}
	}
	t, err = l.broker.lock(l.acquires, a.key, terms{wait: a.wait, lease: a.lease, ageless: a.op == opCampaign})
	return t, errors.Is(err, ErrClosed) || errors.Is(err, ErrInvalid), err
}

// leadObstacle says what has kept the holder of last from its next key.
func (b *Broker) leadObstacle(last *grant) error {
	b.mu.Lock()
	defer b.unlock()
	restarted := b.domain != last.domain
	for _, p := range b.peers {
		restarted = restarted || p.stranger
	}
	switch obstacles := b.obstacles(); {
	case restarted:
		return errOtherDomain
	case len(b.routes) == 0 && obstacles != nil:
		return fmt.Errorf("no server could be reached: %w", obstacles)
	}
	return errors.New("this process was paused, the server did not answer, or another client held the other key")
}

// leadContext ends with a tenure. Err looks at the clock, because after a pause the timer may not have fired yet.
type leadContext struct {
	context.Context
	leadership *Leadership
}

func (c leadContext) Err() error {
	if c.Context.Err() == nil {
		c.leadership.tick()
	}
	return c.Context.Err()
}
