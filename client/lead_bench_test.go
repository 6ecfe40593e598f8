//go:build linux || darwin

package client_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
)

// holdOnce takes a key, and gives it back at once.
type holdOnce func() error

// BenchmarkLeadBesideDo reports the rate of Do, and the rates of Lead, TakeLead and Mutex as fractions of it. With
// SharedMutex, the callers of a key share one Mutex. The calls take turns in short slices, so that a change in the
// machine's load affects all alike. One op is a slice of each.
//
//	go test ./client -run '^$' -bench LeadBesideDo -benchtime 10x
func BenchmarkLeadBesideDo(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		for _, load := range []struct{ callers, keys int }{{1, 1}, {64, 64}, {64, 1}} {
			b.Run(fmt.Sprintf("nodes=%d/callers=%d/keys=%d", nodes, load.callers, load.keys), func(b *testing.B) {
				var options []servertest.Option
				if nodes > 1 {
					options = append(options, servertest.Nodes(nodes))
				}
				compareWithDo(b, servertest.Start(b, options...).Broker(), load.callers, load.keys)
			})
		}
	}
}

func compareWithDo(b *testing.B, broker *client.Broker, callers, keys int) {
	ways := map[string][]holdOnce{}
	for caller := range callers {
		key := fmt.Sprintf("bench-%08d", caller%keys)
		for way, hold := range waysToHold(b, broker, key) {
			ways[way] = append(ways[way], hold)
		}
		ways["SharedMutex"] = append(ways["SharedMutex"], ways["Mutex"][caller%keys])
	}
	rates := map[string]float64{}
	for b.Loop() {
		for way, holds := range ways {
			rates[way] += measureRate(b, holds)
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rates["Do"]/float64(b.N), "Do/s")
	for _, way := range []string{"Lead", "TakeLead", "Mutex", "SharedMutex"} {
		b.ReportMetric(rates[way]/rates["Do"], way+"/Do")
	}
}

// waysToHold returns the calls of one caller. It has a Mutex of its own, as a process has.
func waysToHold(b *testing.B, broker *client.Broker, key string) map[string]holdOnce {
	const wait, lease = time.Minute, 30 * time.Second
	ctx := b.Context()
	mutex := broker.NewMutex(key, lease, func(cause error) { b.Error(cause) })
	return map[string]holdOnce{
		"Do": func() error {
			return broker.Do(ctx, key, wait, lease, func(context.Context, *client.Ticket) error { return nil })
		},
		"Lead": func() error {
			return broker.Lead(ctx, key, wait, lease, func(context.Context, *client.Leadership) error { return nil })
		},
		"TakeLead": func() error {
			lead, err := broker.TakeLead(ctx, key, wait, lease)
			if err != nil {
				return err
			}
			return lead.Release(ctx)
		},
		"Mutex": func() error {
			if err := mutex.Lock(ctx); err != nil {
				return err
			}
			return mutex.Unlock(ctx)
		},
	}
}

// measureRate repeats each of holds in a goroutine of its own for 100 ms, and returns the holds per second.
func measureRate(b *testing.B, holds []holdOnce) float64 {
	var (
		count   atomic.Int64
		stop    atomic.Bool
		callers sync.WaitGroup
	)
	began := time.Now()
	time.AfterFunc(100*time.Millisecond, func() { stop.Store(true) })
	for _, hold := range holds {
		callers.Go(func() {
			for !stop.Load() {
				if err := hold(); err != nil {
					b.Error(err)
					return
				}
				count.Add(1)
			}
		})
	}
	callers.Wait()
	return float64(count.Load()) / time.Since(began).Seconds()
}
