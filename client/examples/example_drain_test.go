package examples

import (
	"context"
	"errors"
	"time"

	"ticketing.internal/client"
)

// drain finishes a batch under a lead, also after SIGTERM. The lead then goes on, but its context has ended, and cannot
// report a later loss. So drain begins an item only if the lead will outlast it.
func drain[Item any](leader *client.Leadership, items []Item, handle func(context.Context, Item) error) error {
	const itemTime = 3 * time.Second // what the slowest item needs, at most half the lease
	for _, item := range items {
		if time.Until(leader.Deadline()) < itemTime {
			return errors.New("the lead may end before the next item")
		}
		ctx, cancel := context.WithDeadline(context.Background(), leader.Deadline())
		err := handle(ctx, item)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}
