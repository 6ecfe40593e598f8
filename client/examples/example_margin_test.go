package examples

import (
	"context"
	"log"
	"time"

	"ticketing.internal/client"
)

// withMargin protects a resource that cannot check a fencing token, such as a payment API. It makes an overlap of two
// calls unlikely, but cannot rule one out. It stops well before the lease ends, and keeps the lock after a failure,
// because a request that has timed out may still arrive. It uses Lock, since Do would release after a failure too. In
// other languages, leave the lock to its lease, or the exit of your program may release it.
//
// call has about 20 s. It must send nothing after its context has ended, and return nil only when the resource has
// finished. Two calls can still overlap if a pause of the process, the network or the resource delays a request by more
// than the margin of 40 s, or if the lock is lost early (docs/reference/semantics.md#what-is-not-promised). The lock
// does not prevent a repeat either. After an error, find out whether the call took effect before you retry.
func withMargin(ctx context.Context, b *client.Broker, key string,
	call func(context.Context) error) error {
	const wait, lease, margin = 10 * time.Second, 60 * time.Second, 40 * time.Second
	ticket, err := b.Lock(ctx, key, wait, lease)
	if err != nil {
		return err
	}
	limited, cancel := context.WithDeadline(ctx, ticket.Deadline().Add(-margin))
	defer cancel()
	if err := call(limited); err != nil {
		return err // The lock stays held until its lease ends.
	}
	if err := ticket.Release(ctx); err != nil {
		log.Print("the call has succeeded, but the release has failed: ", err)
	}
	return nil
}
