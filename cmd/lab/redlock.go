//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
)

// redlockServers are three Valkey servers that know nothing of each other. None leads, so any of them will do as the
// one that a lab asks whether it is ready.
var redlockServers = system{
	"valkey-3", "Redlock, 3 servers", 3, startValkey, func(node) bool { return true }, dialValkey,
}

// redlockRetryDelay is the longest pause of a client that has found its key taken. It gives about the most
// hand-offs: with shorter pauses the clients keep splitting the servers among them, so that none gets a majority, and
// with longer ones the last holder mostly wins again.
const redlockRetryDelay = 16 * time.Millisecond

// A redlock is redsync with a client for each of the servers.
type redlock struct {
	*redsync.Redsync
	closers []func()
}

func newRedlock(l *lab, driver valkeyDriver) (*redlock, error) {
	r := &redlock{}
	var pools []redsyncredis.Pool
	for _, n := range l.members {
		valkey, err := driver(n.client, l.certificates.client())
		if err != nil {
			r.close()
			return nil, err
		}
		pools, r.closers = append(pools, valkey.pool), append(r.closers, valkey.close)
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
func withRedlock(driver valkeyDriver) goLibrary {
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
			return errors.Join(watch(ctx), release())
		}
		return sharedClient{cycle, r.close}, nil
	}
}

// dialRedlock returns a client of all the servers that tries until it gets its key.
func (l *lab) dialRedlock(string) (locker, error) {
	r, err := newRedlock(l, pooledGoRedis)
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
