//go:build linux

package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"
)

// A load is clients that lock and unlock without a pause, each on its own connection.
type load struct {
	name          string
	clients, keys int // keys is the number for each client. With 0, all clients want the same key.

	work time.Duration // Each holder of the common key sleeps for this long.
}

// A crowd is the clients of a load. They stay connected between its runs, and keep their keys.
type crowd struct {
	load
	title   string // title names the system.
	conns   []locker
	keys    [][]string
	servers processes
}

// gather connects the clients of a load.
func (l *lab) gather(ld load) *crowd {
	conns, err := l.connect(ld.clients)
	if err != nil {
		must(fmt.Errorf("connecting to %s: %w", l.title, err))
	}
	keys := slices.Repeat([][]string{newKeys(1)}, ld.clients)
	if ld.keys > 0 {
		keys = slices.Collect(slices.Chunk(newKeys(ld.clients*ld.keys), ld.keys))
	}
	return &crowd{ld, l.title, conns, keys, family(l.pids...)}
}

func (c *crowd) close() {
	together(len(c.conns), func(i int) error { return c.conns[i].Close() })
}

func (c *crowd) mustMeasure(d time.Duration) figures {
	measured, err := c.measure(d)
	if err != nil {
		must(fmt.Errorf("%s: %w", c.title, err))
	}
	return measured
}

// measure runs the load for about d.
//
// Clients with keys of their own count from their start until the last one has finished, because a slow server needs
// longer than a slice for one lock of each. Clients of one key count only while all of them take part: at the end,
// those that must ask again would leave the key unused during their pauses.
func (c *crowd) measure(d time.Duration) (figures, error) {
	contended := c.load.keys == 0
	r := race{contended: contended, work: c.work, waits: make([][]time.Duration, c.clients)}
	r.warm.Store(!contended)
	cpu, begin, before := c.servers.cpuMicros(), time.Now(), int64(0)
	done := make(chan error, 1)
	go func() { done <- together(c.clients, func(i int) error { return r.run(i, c.conns[i], c.keys[i]) }) }()
	if contended {
		for r.pairs.Load() < int64(c.clients) && time.Since(begin) < d {
			time.Sleep(d / 10)
		}
		r.warm.Store(true)
		begin, before = time.Now(), r.pairs.Load()
	}
	time.Sleep(d)
	rate := float64(r.pairs.Load()-before) / time.Since(begin).Seconds()
	r.over.Store(true)
	select { // Those who still wait count too: they may have waited longest.
	case err := <-done:
		if err != nil {
			return nil, err
		}
	case <-time.After(30 * time.Second):
		return nil, errors.New("clients still wait 30 s after the end")
	}
	total := float64(r.pairs.Load())
	if !contended {
		rate = total / time.Since(begin).Seconds()
	}
	waits := slices.Concat(r.waits...)
	slices.Sort(waits)
	millis := func(percent int) float64 { return float64(waits[(len(waits)-1)*percent/100]) / 1e6 }
	handed := float64(r.handed.Load()) / total
	return figures{
		"per_s": rate, "cpu_us": (c.servers.cpuMicros() - cpu) / total,
		"min_ms": millis(0), "p50_ms": millis(50), "p99_ms": millis(99), "max_ms": millis(100),
		"handed_percent": 100 * handed, "handed_per_s": rate * handed,
	}, nil
}

// A race is one run of a load.
type race struct {
	contended  bool // All clients want the same key.
	work       time.Duration
	waits      [][]time.Duration
	warm, over atomic.Bool
	// pairs counts the released locks, and handed those that went to another client than before.
	pairs, handed atomic.Int64
	holder        atomic.Int64 // holder is the client that holds the common key, or held it last.
}

func (r *race) run(i int, c locker, keys []string) error {
	for !r.over.Load() || r.waits[i] == nil {
		begin := time.Now()
		if err := c.lock(keys); err != nil {
			return err
		}
		if r.warm.Load() {
			r.waits[i] = append(r.waits[i], time.Since(begin))
		}
		if r.contended {
			if r.holder.Swap(int64(i)) != int64(i) {
				r.handed.Add(1)
			}
			time.Sleep(r.work)
			if runtime.Gosched(); r.holder.Load() != int64(i) {
				return errTwoHolders
			}
		}
		if err := c.unlock(keys); err != nil {
			return err
		}
		r.pairs.Add(int64(len(keys)))
	}
	return nil
}
