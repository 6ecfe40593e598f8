package examples

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"ticketing.internal/client"
)

// consumeFunc works on one shard until ctx ends. It should fence its writes with key and l.Token(). The shard may have
// been with another worker since the last call, so each call must read the shard's position anew.
type consumeFunc func(ctx context.Context, shard int, key string, l *client.Leadership) error

// leadShards spreads the shards 0 to shards-1 over the workers that call it. A shard is a lead on the key name-NUMBER.
// leadShards returns when ctx has ended and all calls of consume have returned. Close the Broker only after that.
//
// Every worker stands by for every shard. A worker keeps its share, such as 5 or 6 of 16 shards with three workers. It
// works on any further shard for only one turn, and then passes that shard to the next worker in the queue. So the
// shards of a missing worker are still served, and they move to its replacement within workers-1 turns.
//
// workers is the number of workers that normally run. If more run, some may stay idle. While fewer run, the end of each
// turn interrupts consume, so choose a turn that is much longer than the slowest message needs, such as 10 s.
func leadShards(ctx context.Context, b *client.Broker, name string, shards, workers int, turn time.Duration,
	consume consumeFunc) {
	const lease = 30 * time.Second // The shards of a worker that crashes stand still for this long.

	// Each worker keeps share of the shards that divide evenly, and at most one of the rest. These channels have an
	// element for each shard that this worker keeps.
	share := shards / workers
	keptOfEven, keptOfRest := make(chan struct{}, share), make(chan struct{}, 1)

	// leadShard waits for a shard, and works on it. It returns true if the turn is over.
	leadShard := func(shard int) (turnIsOver bool) {
		key, kept := fmt.Sprint(name, "-", shard), keptOfEven
		if shard >= share*workers {
			kept = keptOfRest
		}
		err := b.Lead(ctx, key, client.Forever, lease, func(ctx context.Context, l *client.Leadership) error {
			select {
			case kept <- struct{}{}:
				defer func() { <-kept }()
				return consume(ctx, shard, key, l)
			default:
				turnCtx, endTurn := context.WithCancel(ctx)
				defer endTurn()
				timer := time.AfterFunc(turn, endTurn)
				err := consume(turnCtx, shard, key, l)
				turnIsOver = !timer.Stop()
				return err
			}
		})
		if err != nil && !errors.Is(err, context.Canceled) { // A lost lead does not match Canceled.
			slog.Error("not leading a shard", "key", key, "error", err)
		}
		return turnIsOver
	}

	var loops sync.WaitGroup
	for shard := range shards {
		loops.Go(func() {
			for ctx.Err() == nil {
				if leadShard(shard) {
					continue
				}
				select { // Do not repeat a failure at once.
				case <-ctx.Done():
				case <-time.After(time.Second):
				}
			}
		})
	}
	loops.Wait()
}
