package client

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// Ticket is a lock that was granted. It is safe for concurrent use.
//
// The lease ends by itself. [Ticket.Deadline] is the moment by which the work must be over; it lies
// before the end of the lease on the server, without any agreement of clocks, and it counts time
// for which the machine was suspended. [Ticket.Context] ends there, also when every connection is
// down. Work that does not look at either may run on while somebody else has been granted the key.
// Nothing that a lock server does can prevent that; what can is the resource itself, by refusing a
// [Ticket.Token] that is lower than one it has seen: tokens grow with every grant. Package
// client/fence does that for a database.
type Ticket struct {
	broker     *Broker
	release    release      // also holds what names the grant
	left       atomic.Bool  // LeaveToLease was called
	releasedAt atomic.Int64 // when Release was first called, on the clock of the Broker; 0: it was not

	// guarded by broker.mu
	context *leaseContext // nil until it was asked for
	work    *workContext  // of the function of Do, until it is ended
	ended   error         // the cause with which these were ended
	place   int           // in broker.open
}

// Key returns the key that is locked.
func (t *Ticket) Key() string { return t.release.key }

// Token returns the fencing token: larger than that of any grant before.
func (t *Ticket) Token() uint64 { return t.release.token }

// Owner returns the number that, with key and token, names the grant to the server.
func (t *Ticket) Owner() uint64 { return t.release.owner }

// Deadline returns the moment by which the critical section must be over. It lies before the end of the lease on the
// server, whatever the two clocks say. It is worked out anew at each call, so that time.Until(t.Deadline()) is right
// also after the machine was suspended: do not keep it. Once Release has been called, it lies in the past.
func (t *Ticket) Deadline() time.Time {
	if released := time.Duration(t.releasedAt.Load()); released != 0 {
		return t.broker.wallTime(min(released, t.release.deadline))
	}
	return t.broker.wallTime(t.release.deadline)
}

// wallTime converts a moment on the clock of the Broker.
func (b *Broker) wallTime(moment time.Duration) time.Time {
	return b.sys.clock.Wall().Add(moment - b.sys.clock.Now())
}

// Context returns a context that ends at the Deadline (its cause, see context.Cause, is then ErrLeaseEnded), at
// Release (ErrReleased), or when the Broker is closed (ErrClosed), whichever comes first.
func (t *Ticket) Context() context.Context { return t.broker.context(t) }

// Release gives the lock back, and ends the Context. It returns nil when the server has confirmed it; ErrNotHeld when the
// server no longer knows the grant, because its lease has ended or it was released before; and ErrUnconfirmed when 5 s
// passed without an answer, or ctx ended: then it may be called again. The attempt goes on for those 5 s even if ctx ends, or
// had ended before the call.
func (t *Ticket) Release(ctx context.Context) error {
	return t.broker.release(ctx, &t.release)
}

// LeaveToLease keeps the lock until its lease ends: Do does not release it when its function returns. Deadline and
// Context stay as they are, and Release still releases.
func (t *Ticket) LeaveToLease() { t.left.Store(true) }

// checkHeld returns ErrNotHeld or ErrClosed if the lock has ended. It sends no request.
func (t *Ticket) checkHeld() error {
	t.broker.mu.Lock()
	defer t.broker.unlock()
	switch {
	case t.release.called || t.expired():
		return fmt.Errorf("lock %q: %w", t.Key(), ErrNotHeld)
	case t.broker.closed:
		return fmt.Errorf("lock %q: %w", t.Key(), ErrClosed)
	}
	return nil
}
