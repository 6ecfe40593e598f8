//go:build clusters

package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/rig"
)

func TestLeaderKilledUnderTheGoClient(t *testing.T) {
	t.Parallel()
	c := rig.NewCluster(t, 3, rig.Failover)
	c.StartAll()
	addrs := c.ClientAddrs()
	b := connect(t, client.Config{Addrs: addrs, TryFor: rig.Patience})
	leader := func() int {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-time.After(10 * time.Millisecond) {
			if i := slices.Index(addrs, b.Stats().Leader); i >= 0 && b.Stats().Serving > 0 {
				return i
			}
		}
		t.Fatalf("no leader in a minute: %+v", b.Stats())
		return 0
	}

	// Every acquire has a key of its own and a lease that outlasts the test: a key that is not free afterwards was granted.
	const lease = 200 * time.Second
	var mu sync.Mutex
	free := map[string]string{} // keys of which the caller was told that nobody holds them, and how
	var outcomes [5]atomic.Int64
	names := []string{"granted and released", "busy", "indeterminate", "given up before it was sent", "release not confirmed"}
	count := func(i int, key string) {
		outcomes[i].Add(1)
		if i != 2 && i != 4 {
			mu.Lock()
			free[key] = names[i]
			mu.Unlock()
		}
	}
	over, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for i := range 100 {
		all.Go(func() {
			random := rand.New(rand.NewPCG(uint64(i), 7))
			for n := 0; over.Err() == nil; n++ {
				key := fmt.Sprintf("key-%d-%d", i, n)
				ctx, cancel := context.WithCancel(t.Context())
				if random.IntN(50) == 0 {
					ctx, cancel = context.WithTimeout(t.Context(), time.Duration(random.IntN(2000))*time.Microsecond)
				}
				ticket, err := b.Acquire(ctx, key, 5*time.Second, lease)
				cancel()
				switch {
				case err == nil:
					switch err := ticket.Release(t.Context()); {
					case err == nil:
						count(0, key)
					case errors.Is(err, client.ErrUnconfirmed):
						count(4, key)
					default:
						t.Errorf("%s: release: %v", key, err)
					}
				case errors.Is(err, client.ErrIndeterminate):
					count(2, key)
				case errors.Is(err, client.ErrBusy):
					count(1, key)
					<-time.After(5 * time.Millisecond)
				case errors.Is(err, context.DeadlineExceeded):
					count(3, key)
				default:
					t.Errorf("%s: an outcome of no kind: %v", key, err)
				}
				<-time.After(time.Millisecond)
			}
		})
	}
	progress := func() {
		t.Helper()
		began := time.Now()
		for target := outcomes[0].Load() + 1000; outcomes[0].Load() < target; <-time.After(5 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatalf("no progress in a minute: %+v", b.Stats())
			}
		}
	}
	defer all.Wait()
	defer stop()
	progress()
	kills := 1
	if long() {
		kills = 5 // each after the node killed before has come back
	}
	for kill := range kills {
		i := leader()
		c.Kill(c.Nodes[i])
		began := time.Now()
		for granted := b.Stats().Granted; b.Stats().Granted == granted; <-time.After(time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatalf("no grant in the minute after the leader was killed: %+v", b.Stats())
			}
		}
		t.Logf("the next grant came %v after the leader was killed", time.Since(began))
		progress()
		if kill < kills-1 {
			c.Start(c.Nodes[i])
			c.AwaitReady(c.Nodes[i])
			progress()
		}
	}
	stop()
	all.Wait()
	for i, name := range names {
		t.Logf("%-28s %d", name, outcomes[i].Load())
	}
	for b.Stats().Waiting+b.Stats().Releases > 0 {
		<-time.After(time.Millisecond)
	}
	var checks sync.WaitGroup
	room := make(chan struct{}, 500)
	for key, how := range free {
		room <- struct{}{}
		checks.Go(func() {
			if _, err := b.Lock(t.Context(), key, 0, lease); err != nil {
				t.Errorf("%s (%s) is not free: %v", key, how, err)
			}
			<-room
		})
	}
	checks.Wait()
	if outcomes[2].Load() == 0 || outcomes[0].Load() < 1000 {
		t.Error("too little happened for the test to say anything")
	}
}
