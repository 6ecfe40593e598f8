package examples

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/client/internal/recipetest"
	"ticketing.internal/server/servertest"
)

// A fleet runs workers for 16 shards, with a short turn, and records which worker has which shard.
type fleet struct {
	*testing.T
	server *servertest.Server
	size   int // how many workers normally run

	mu      sync.Mutex
	holders [16]*worker
	starts  int // how often a worker has begun a shard
}

type worker struct{ stop func() }

const shortTurn = 50 * time.Millisecond

func (f *fleet) start() *worker {
	broker := f.server.Broker()
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	w := &worker{stop: func() {
		cancel()
		running.Wait()
	}}
	consume := func(ctx context.Context, shard int, _ string, _ *client.Leadership) error {
		f.handOver(shard, nil, w)
		<-ctx.Done()
		f.handOver(shard, w, nil)
		return ctx.Err()
	}
	running.Go(func() { leadShards(ctx, broker, "billing/shard", len(f.holders), f.size, shortTurn, consume) })
	f.Cleanup(w.stop)
	return w
}

func (f *fleet) handOver(shard int, from, to *worker) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.holders[shard] != from {
		f.Errorf("shard %d has two holders", shard)
	}
	f.holders[shard] = to
	if to != nil {
		f.starts++
	}
}

// loads returns how many shards each worker has, in ascending order, and the number of starts.
func (f *fleet) loads(workers []*worker) (loads []int, starts int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range workers {
		load := 0
		for _, holder := range f.holders {
			if holder == w {
				load++
			}
		}
		loads = append(loads, load)
	}
	slices.Sort(loads)
	return loads, f.starts
}

// awaitBalance waits until the workers have these numbers of shards, and no shard has moved for five turns.
func (f *fleet) awaitBalance(workers []*worker, want []int) {
	f.Helper()
	deadline := time.Now().Add(patience)
	for {
		_, before := f.loads(workers)
		<-time.After(5 * shortTurn)
		loads, after := f.loads(workers)
		if before == after && slices.Equal(loads, want) {
			return
		}
		if time.Now().After(deadline) {
			f.Fatalf("the workers have %v shards, and %d have just moved", loads, after-before)
		}
	}
}

// awaitAllShards waits until w has all shards at once.
func (f *fleet) awaitAllShards(w *worker) {
	f.Helper()
	deadline := time.Now().Add(patience)
	for {
		loads, _ := f.loads([]*worker{w})
		if loads[0] == len(f.holders) {
			return
		}
		if time.Now().After(deadline) {
			f.Fatalf("a lone worker has %d shards", loads[0])
		}
		<-time.After(time.Millisecond)
	}
}

func TestRecipeOfShardsIsBalancedAfterARollingDeploy(t *testing.T) {
	t.Parallel()
	for _, loads := range [][]int{{5, 5, 6}, {4, 4, 4, 4}, {3, 3, 3, 3, 4}, {2, 2, 3, 3, 3, 3}} {
		t.Run(fmt.Sprint(len(loads), " workers"), func(t *testing.T) {
			t.Parallel()
			deployWorkers(t, loads)
		})
	}
}

func deployWorkers(t *testing.T, loads []int) {
	f := &fleet{T: t, server: servertest.Start(t), size: len(loads)}
	first := f.start()
	f.awaitAllShards(first)
	workers := []*worker{first}
	for len(workers) < f.size {
		workers = append(workers, f.start())
	}
	f.awaitBalance(workers, loads)

	for i, old := range workers {
		old.stop()
		workers[i] = f.start()
	}
	f.awaitBalance(workers, loads)

	// This deploy starts each new worker before it stops the old one.
	for i, old := range workers {
		workers[i] = f.start()
		old.stop()
	}
	f.awaitBalance(workers, loads)

	for _, w := range workers[1:] {
		w.stop()
	}
	f.awaitAllShards(workers[0])
}

func TestRecipeOfShardsPausesAfterAFailure(t *testing.T) {
	t.Parallel()
	broker := servertest.Start(t).Broker()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var calls atomic.Int32
	began := time.Now()
	leadShards(ctx, broker, "billing/shard", 1, 1, shortTurn,
		func(_ context.Context, _ int, key string, _ *client.Leadership) error {
			if key != "billing/shard-0" {
				t.Errorf("consume gets the key %s", key)
			}
			if calls.Add(1) == 2 {
				cancel()
			}
			return recipetest.ErrOnPurpose
		})
	if took := time.Since(began); calls.Load() != 2 || took < time.Second {
		t.Errorf("%d calls took %v, want 2 with a pause of 1 s between them", calls.Load(), took)
	}
	recipetest.ExpectFree(t, broker, "billing/shard-0")
}
