package examples

import (
	"context"
	"time"

	"ticketing.internal/client"
)

// reconcile does work of any length on an account, under a lead on the key that the account's payments lock. It waits
// for the payments that came before it, and later payments wait for it.
//
// nextBatch is one fenced transaction, which must check the key and the fencing token that it gets. Let it record its
// progress, so that you can call reconcile again after client.ErrLeadLost.
func reconcile(ctx context.Context, broker *client.Broker, account string,
	nextBatch func(ctx context.Context, key string, token uint64) (done bool, err error)) error {
	const wait, lease = time.Minute, 30 * time.Second
	key := "billing/account-" + account
	return broker.Lead(ctx, key, wait, lease, func(ctx context.Context, l *client.Leadership) error {
		for ctx.Err() == nil { // ctx ends if the lead is lost.
			done, err := nextBatch(ctx, key, l.Token())
			if done || err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}
