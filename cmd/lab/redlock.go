//go:build linux

package main

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	redsyncgoredis "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	redsyncrueidis "github.com/go-redsync/redsync/v4/redis/rueidis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidiscompat"
)

// redlockServers are three Valkey servers that know nothing of each other. None leads, so any of them will do as the
// one that a lab asks whether it is ready.
var redlockServers = system{
	"valkey-3", "Redlock, 3 servers", 3, startValkey, func(node) bool { return true }, dialValkey,
}

// redlockPoolSize is how many connections go-redis keeps to each server. Its default is ten for each processor.
const redlockPoolSize = 64

// redlockRetryDelay is the longest pause of a client that has found its key taken. It gives about the most
// hand-offs: with shorter pauses the clients keep splitting the servers among them, so that none gets a majority, and
// with longer ones the last holder mostly wins again.
const redlockRetryDelay = 16 * time.Millisecond

// A redlock is redsync with a client for each of the servers.
type redlock struct {
	*redsync.Redsync
	closers []func()
}

// A redlockDriver connects to one server.
type redlockDriver func(addr string) (pool redsyncredis.Pool, hangUp func(), err error)

func goRedisDriver(addr string) (redsyncredis.Pool, func(), error) {
	valkey := redis.NewClient(&redis.Options{Addr: addr, PoolSize: redlockPoolSize})
	return redsyncgoredis.NewPool(valkey), func() { valkey.Close() }, nil
}

// rueidisDriver pipelines the commands of all goroutines over one connection, which makes the largest batches. With a
// flushDelay it waits that long for more commands before it writes.
func rueidisDriver(flushDelay time.Duration) redlockDriver {
	return func(addr string) (redsyncredis.Pool, func(), error) {
		valkey, err := rueidis.NewClient(rueidis.ClientOption{
			InitAddress: []string{addr}, PipelineMultiplex: -1, MaxFlushDelay: flushDelay, DisableCache: true,
		})
		if err != nil {
			return nil, nil, err
		}
		return redsyncrueidis.NewPool(rueidiscompat.NewAdapter(valkey)), valkey.Close, nil
	}
}

func newRedlock(l *lab, driver redlockDriver) (*redlock, error) {
	r := &redlock{}
	var pools []redsyncredis.Pool
	for _, n := range l.members {
		pool, hangUp, err := driver(n.client)
		if err != nil {
			r.close()
			return nil, err
		}
		pools, r.closers = append(pools, pool), append(r.closers, hangUp)
	}
	r.Redsync = redsync.New(pools...)
	return r, nil
}

func (r *redlock) close() {
	for _, hangUp := range r.closers {
		hangUp()
	}
}

// acquire takes the key on a majority of the servers.
func (r *redlock) acquire(ctx context.Context, key string, options ...redsync.Option) (func() error, error) {
	mutex := r.NewMutex(key, options...)
	release := func() error {
		if released, err := mutex.UnlockContext(ctx); !released {
			return cmp.Or(err, errNotOurs)
		}
		return nil
	}
	return release, mutex.LockContext(ctx)
}

// withRedlock is for keys that nobody else wants, so a second try would hide a failure.
func withRedlock(driver redlockDriver) func(*lab) (sharedClient, error) {
	return func(l *lab) (sharedClient, error) {
		r, err := newRedlock(l, driver)
		if err != nil {
			return sharedClient{}, err
		}
		options := []redsync.Option{redsync.WithExpiry(lease), redsync.WithTries(1)}
		cycle := func(ctx context.Context, key string) error {
			release, err := r.acquire(ctx, key, options...)
			if err != nil {
				return err
			}
			return release()
		}
		return sharedClient{cycle, r.close}, nil
	}
}

// dialRedlock returns a client of all the servers that tries until it gets its key.
func (l *lab) dialRedlock(string) (locker, error) {
	r, err := newRedlock(l, goRedisDriver)
	if err != nil {
		return nil, err
	}
	pause := redsync.WithRetryDelayFunc(func(int) time.Duration { return rand.N(redlockRetryDelay) })
	ctx, cancel := context.WithCancel(context.Background())
	acquire := func(key string) (func() error, error) {
		return r.acquire(ctx, key, redsync.WithExpiry(lease), redsync.WithTries(math.MaxInt), pause)
	}
	hangUp := func() {
		cancel()
		r.close()
	}
	return &multiplexed{acquire: acquire, hangUp: hangUp}, nil
}
