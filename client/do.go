package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ticketing.internal/client/internal/lease"
	"ticketing.internal/client/internal/requests"
)

// Do takes key as [Broker.Lock] does, calls work while it holds the key, and releases it. It calls work at most once.
// If it does not get the key, it returns the error of Lock.
//
// work must stop when its context ends, which it does with ctx and with the lease. It should then return an error, such
// as that of the context, because nil says that it has finished. At the end of the lease, the context and those derived
// from it report context.DeadlineExceeded, with the cause ErrLeaseEnded.
//
// Do returns the error of work, joined with that of the release. nil means that the lock was held until work returned.
// ErrNotHeld means that the lease ended first, so another holder may have worked at the same time. If work fails after
// the end of the lease has ended its context, the error is ErrLeaseEnded too. If work calls [Ticket.LeaveToLease], Do
// does not release the lock.
//
// Err of the context reads the clock, so it is right immediately after a pause of the process. Done and derived
// contexts may end a moment later. Do allocates only the Ticket, unless work calls Done or derives a context, or
// [Hooks] are set.
func (b *Broker) Do(
	ctx context.Context, key string, wait, lease time.Duration, work func(ctx context.Context, t *Ticket) error,
) (err error) {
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
			err = fmt.Errorf("%s: %w: %w", key, ErrLeaseEnded, err) // By itself, err may only say "deadline exceeded".
		}
		held.Finish()
		if t.left.Load() {
			err = errors.Join(err, t.held.Lease.CheckHeld())
			return
		}
		released := t.Release(b.endless(ctx))
		if errors.Is(released, ErrUnconfirmed) && t.held.Lease.ReleasedLate() { // No server could say "not held".
			released = fmt.Errorf("%s: %w: %w", key, ErrLeaseEnded, released)
		}
		err = errors.Join(err, released)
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
