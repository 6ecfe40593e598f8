package examples

import (
	"context"
	"slices"
	"sync"
	"time"

	"ticketing.internal/client"
)

// withKeys calls job while it holds all of the keys. It takes them in sorted order, so that two callers never wait for
// each other. Once job has run, withKeys returns the result of job, even if a lease has ended or a release has failed.
//
// job gets the tickets in the same order, and must check each fencing token at the start of its transaction. That
// transaction may outlast the leases. They are short, because the callers that wait for a crashed holder's key hold
// their earlier keys meanwhile, and so block other jobs too.
//
// The first lease ends first, and must be longer in two cases:
//
//   - With more than two keys, add one wait for each further key.
//   - If job works outside its transaction, add the time for that, and stop that work when tickets[0].Context() ends.
func withKeys(ctx context.Context, b *client.Broker, keys []string,
	job func(ctx context.Context, tickets []*client.Ticket) error) error {
	const wait, lease = time.Second, 3 * time.Second
	var tickets []*client.Ticket
	defer func() {
		var releases sync.WaitGroup // In an outage, each release takes 5 s, so send them together.
		for _, ticket := range tickets {
			releases.Go(func() { ticket.Release(ctx) })
		}
		releases.Wait()
	}()
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		ticket, err := b.Lock(ctx, key, wait, lease)
		if err != nil {
			return err
		}
		tickets = append(tickets, ticket)
	}
	return job(ctx, tickets)
}
