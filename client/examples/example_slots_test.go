package examples

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"ticketing.internal/client"
)

// withSlot is a semaphore. With the name "billing/export" and 3 slots, it tries the keys billing/export-0 to
// billing/export-2, and calls work under the first free one. It waits for a free slot until ctx ends. Callers poll, and
// are not served in order.
//
// work runs at most once, and must stop when its context ends with the lease. A holder that is paused or works past its
// lease is no longer counted, so one more caller can then run. While instances disagree about the number of slots, the
// larger number applies.
//
// For longer work, use Lead in place of Do.
func withSlot(ctx context.Context, b *client.Broker, name string, slots int, work func(context.Context) error) error {
	const lease = 30 * time.Second
	for {
		for _, slot := range rand.Perm(slots) {
			started := false
			err := b.Do(ctx, fmt.Sprint(name, "-", slot), 0, lease,
				func(ctx context.Context, _ *client.Ticket) error {
					started = true
					return work(ctx)
				})
			if started || !errors.Is(err, client.ErrTimeout) {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}
