package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ticketing.internal/client/internal/lease"
	"ticketing.internal/client/internal/requests"
)

// Do takes key as Lock does, calls work while holding it, and releases it. The context that work gets ends with ctx and with
// the lease (its cause is then ErrLeaseEnded): work must stop when it does. Without the lock work is not called, and
// the error is that of Lock; it is called once at most.
//
// Otherwise the error is what work returned, joined with that of the release: ErrNotHeld says that the lease ended
// before work did, so that another may have been at it too. nil means that the lock was held until work returned.
// If work fails after its context has ended with the lease, the error is ErrLeaseEnded too.
//
// If work calls [Ticket.LeaveToLease], Do does not release the lock.
//
// Do starts no goroutine, and allocates only the Ticket unless work calls Done, derives a context, or
// [Hooks] are set. Err of the context reads the clock, so it is right immediately after a pause of the
// process. Done and derived contexts depend on a timer, and may end a moment later.
func (b *Broker) Do(ctx context.Context, key string, wait, lease time.Duration, work func(ctx context.Context, t *Ticket) error) (err error) {
	grant, err := b.core.Lock(ctx, key, requests.Terms{Wait: wait, Lease: lease})
	if err != nil {
		return exported(err)
	}
	both := &ticketAndContext{ticket: Ticket{core: b.core}}
	t, held := &both.ticket, &both.context
	b.core.Hold(&t.held, grant)
	if _, err := b.unlessLate(ctx, t, nil); err != nil {
		return err
	}
	held.Begin(ctx, &t.held.Lease)
	defer func() { // also when work panics
		if err != nil && held.Err() != nil && context.Cause(held) == ErrLeaseEnded && !errors.Is(err, ErrLeaseEnded) {
			err = fmt.Errorf("%s: %w: %w", key, ErrLeaseEnded, err) // By itself, err may only say "context canceled".
		}
		held.Finish()
		if t.left.Load() {
			err = errors.Join(err, t.held.Lease.CheckHeld())
			return
		}
		err = errors.Join(err, t.Release(b.endless(ctx)))
	}()
	return work(held, t)
}

// ticketAndContext lets Do make both in a single allocation.
type ticketAndContext struct {
	ticket  Ticket
	context lease.Work
}

// endless returns a context for the release of a Do, which is waited for even if ctx has ended.
func (b *Broker) endless(ctx context.Context) context.Context {
	if ctx.Done() == nil {
		return ctx
	}
	if b.hooks.Request == nil && b.hooks.Reply == nil {
		return context.Background() // Only hooks look at the values of ctx, and keeping them takes an allocation.
	}
	return context.WithoutCancel(ctx)
}
