package examples

import (
	"context"
	"log/slog"
	"time"

	"ticketing.internal/client"
)

// withLog records who held a key, and when. Sort the lines of all machines by fencing token, which gives the true order
// even if their clocks differ.
func withLog(ctx context.Context, b *client.Broker, logger *slog.Logger, key string,
	work func(context.Context) error) error {
	return b.Do(ctx, key, 5*time.Second, time.Minute, func(ctx context.Context, t *client.Ticket) error {
		logger.Info("lock taken", "key", key, "token", t.Token(), "until", t.Deadline())
		defer logger.Info("work ended", "key", key, "token", t.Token())
		if ctx.Err() != nil { // A write to the log can block for longer than the lease.
			return ctx.Err()
		}
		return work(ctx)
	})
}
