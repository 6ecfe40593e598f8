package client

import (
	"context"
	"sync"
	"time"

	"ticketing.internal/client/internal/failure"
	"ticketing.internal/client/internal/lease"
	"ticketing.internal/client/internal/requests"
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
	t, err := b.newTicket(b.core.Lock(ctx, key, requests.Terms{Wait: wait, Lease: lease}))
	return b.unlessLate(ctx, t, err)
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
	t, err := b.newTicket(b.core.Acquire(ctx, key, requests.Terms{Wait: wait, Lease: lease}))
	return b.unlessLate(ctx, t, err)
}

// TryAcquire is Acquire with wait 0: it never queues.
func (b *Broker) TryAcquire(ctx context.Context, key string, lease time.Duration) (*Ticket, error) {
	return b.Acquire(ctx, key, 0, lease)
}

// Queue is Lock in two steps. It returns as soon as the acquire is on its way; the function that it returns waits for the
// outcome, and must be called once. Acquires of one key that queue are granted in the order of these calls. They keep
// their place at a change of leader as those of Lock do, also before the function is called.
func (b *Broker) Queue(ctx context.Context, key string, wait, lease time.Duration) func() (*Ticket, error) {
	outcome := b.core.Queue(ctx, key, requests.Terms{Wait: wait, Lease: lease})
	ticket := sync.OnceValues(func() (*Ticket, error) { return b.newTicket(outcome()) })
	return func() (*Ticket, error) {
		t, err := ticket()
		return b.unlessLate(ctx, t, err)
	}
}

// Release gives back a grant that is known by its key, owner and token alone, such as one that another process made.
// Its errors are those of Ticket.Release, and ErrInvalid.
func (b *Broker) Release(ctx context.Context, key string, owner, token uint64) error {
	return b.core.ReleaseNamed(ctx, key, owner, token)
}

// newTicket turns the outcome of an acquire into what the caller gets.
func (b *Broker) newTicket(grant lease.Grant, err error) (*Ticket, error) {
	if err != nil {
		return nil, exported(err)
	}
	t := &Ticket{core: b.core}
	b.core.Hold(&t.held, grant)
	return t, nil
}

// unlessLate returns t and err, unless the caller has resumed only after the deadline of t. Then it releases t.
func (b *Broker) unlessLate(ctx context.Context, t *Ticket, err error) (*Ticket, error) {
	if err != nil || !t.held.Lease.Expired() {
		return t, err
	}
	_ = t.Release(ctx) // If this fails, the lease is about to end on the server too.
	now := b.core.Clock().Wall()
	return nil, &IndeterminateError{Owner: t.Owner(), Key: t.Key(), Until: now, Cause: failure.ErrLateGrant}
}
