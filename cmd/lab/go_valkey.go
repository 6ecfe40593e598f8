//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"strconv"
	"time"

	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	redsyncgoredis "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	redsyncrueidis "github.com/go-redsync/redsync/v4/redis/rueidis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidiscompat"
)

// A valkeySetting is a Go library for Valkey, set up in one of the ways that its documentation describes.
type valkeySetting struct {
	Name    string
	purpose purpose
	driver  valkeyDriver
}

// A purpose says with how many goroutines a setting can be the fastest.
type purpose int

const (
	forAny purpose = iota
	forOne
	forMany
)

var valkeySettings = []valkeySetting{
	{"go-redis", forOne, pooledGoRedis},
	{"go-redis-batched", forMany, pipelinedGoRedis(redis.DefaultBlockingAutoPipelineOptions())},
	{"go-redis-parallel", forMany,
		pipelinedGoRedis(&redis.AutoPipelineOptions{MaxConcurrentBatches: 4, Unordered: true})},
	{"go-redis-duplex", forAny, pipelinedGoRedis(&redis.AutoPipelineOptions{FullDuplex: true})},
	{"rueidis", forAny, rueidisDriver(rueidis.ClientOption{})},
	{"rueidis-delayed", forMany, rueidisDriver(rueidis.ClientOption{MaxFlushDelay: 20 * time.Microsecond})},
	{"rueidis-pooled", forOne, rueidisDriver(rueidis.ClientOption{DisableAutoPipelining: true})},
	{"rueidis-single", forAny, rueidisDriver(rueidis.ClientOption{PipelineMultiplex: -1})},
	{"rueidis-nagle", forMany, rueidisDriver(rueidis.ClientOption{PipelineMultiplex: -1, DisableTCPNoDelay: true})},
	{"rueidis-batched", forMany,
		rueidisDriver(rueidis.ClientOption{PipelineMultiplex: -1, MaxFlushDelay: 20 * time.Microsecond})},
}

// Suits reports whether the setting is measured with so many goroutines. A pool is measured only with one, because
// pipelining is faster with many. A setting that collects commands is measured only with many.
func (s valkeySetting) Suits(goroutines int) bool {
	if goroutines == 1 {
		return s.purpose != forMany
	}
	return s.purpose != forOne
}

// A valkeyDriver connects to one server.
type valkeyDriver func(addr string, config *tls.Config) (valkeyClient, error)

// A valkeyClient is a library's client of one server.
type valkeyClient struct {
	// acquire fails if the key is taken, and release fails if the owner does not hold it.
	acquire, release func(ctx context.Context, key, owner string) error
	pool             redsyncredis.Pool // pool is the same client, as Redlock uses it.
	close            func()
}

// withValkey does the work under a lock on one server.
func withValkey(driver valkeyDriver, work func(context.Context) error) goLibrary {
	return func(l *lab) (sharedClient, error) {
		valkey, err := driver(l.addr(), l.certificates.client())
		cycle := func(ctx context.Context, key string) error {
			owner := strconv.FormatUint(rand.Uint64(), 36)
			if err := valkey.acquire(ctx, key, owner); err != nil {
				return err
			}
			if err := work(ctx); err != nil {
				return err
			}
			return valkey.release(ctx, key, owner)
		}
		return sharedClient{cycle, valkey.close}, err
	}
}

// watchWithinLease gives the work a context that ends with the lease, as Do does.
func watchWithinLease(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	return watch(ctx)
}

func pooledGoRedis(addr string, config *tls.Config) (valkeyClient, error) {
	return usingGoRedis(redis.NewClient(&redis.Options{Addr: addr, TLSConfig: config})), nil
}

func pipelinedGoRedis(options *redis.AutoPipelineOptions) valkeyDriver {
	return func(addr string, config *tls.Config) (valkeyClient, error) {
		valkey, err := redis.NewClient(&redis.Options{Addr: addr, TLSConfig: config}).AutoPipelineWithOptions(options)
		return usingGoRedis(valkey), err
	}
}

func usingGoRedis(valkey redis.UniversalClient) valkeyClient {
	acquire := func(ctx context.Context, key, owner string) error {
		granted, err := valkey.SetNX(ctx, key, owner, lease).Result()
		if err == nil && !granted {
			return errNotOurs
		}
		return err
	}
	release := func(ctx context.Context, key, owner string) error {
		deleted := redis.NewIntCmd(ctx, "delifeq", key, owner) // The method Do would bypass the pipeline.
		err := valkey.Process(ctx, deleted)
		if err == nil && deleted.Val() != 1 {
			return errNotOurs
		}
		return err
	}
	return valkeyClient{acquire, release, redsyncgoredis.NewPool(valkey), func() { valkey.Close() }}
}

func rueidisDriver(setting rueidis.ClientOption) valkeyDriver {
	return func(addr string, config *tls.Config) (valkeyClient, error) {
		options := setting
		options.InitAddress = []string{addr}
		options.TLSConfig = config
		options.DisableCache = true // A lock reads nothing, so the server need not track what the client has cached.
		valkey, err := rueidis.NewClient(options)
		if err != nil {
			return valkeyClient{}, err
		}
		return usingRueidis(valkey), nil
	}
}

func usingRueidis(valkey rueidis.Client) valkeyClient {
	acquire := func(ctx context.Context, key, owner string) error {
		return valkey.Do(ctx, valkey.B().Set().Key(key).Value(owner).Nx().Px(lease).Build()).Error()
	}
	release := func(ctx context.Context, key, owner string) error {
		deleted, err := valkey.Do(ctx, valkey.B().Arbitrary("DELIFEQ").Keys(key).Args(owner).Build()).AsInt64()
		if err == nil && deleted != 1 {
			return errNotOurs
		}
		return err
	}
	return valkeyClient{acquire, release, redsyncrueidis.NewPool(rueidiscompat.NewAdapter(valkey)), valkey.Close}
}
