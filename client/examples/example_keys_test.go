package examples

import (
	"context"
	"errors"
	"slices"
	"time"

	"ticketing.internal/client"
)

// withKeys calls job while it holds all of the keys. It takes them in sorted order, so that two callers never wait for
// each other. job gets the tickets in that order, to fence its writes. Leave out held, which is for the recursion.
//
// The first key is held while the others are awaited and released, so its lease must cover that time as well as the
// job. As with Do, the error of a lost lock can come after job has committed.
//
// job must never return ErrUnconfirmed, not even joined with other errors, because withKeys takes that error for a
// success. So if job calls Do itself, let it test the error of that call as withKeys does below, and then go on with
// the rest of its work.
func withKeys(ctx context.Context, b *client.Broker, keys []string,
	job func(context.Context, []*client.Ticket) error, held ...*client.Ticket) error {
	if len(keys) == 0 {
		return job(ctx, held) // ctx ends with the first lease.
	}
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	err := b.Do(ctx, keys[0], 5*time.Second, 15*time.Second,
		func(ctx context.Context, t *client.Ticket) error {
			return withKeys(ctx, b, keys[1:], job, append(held, t)...)
		})
	if errors.Is(err, client.ErrUnconfirmed) && !errors.Is(err, client.ErrLockLost) {
		return nil // The job has succeeded, and only a release has had no answer.
	}
	return err
}
