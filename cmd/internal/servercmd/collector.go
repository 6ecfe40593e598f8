//go:build unix

package servercmd

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
	"time"
)

const (
	// collectInterval is how long a large heap goes without a collection at most.
	collectInterval = 15 * time.Second
	// smallHeapBytes is a heap that is not worth a collection.
	smallHeapBytes = 6 << 20
)

// heapState is what the runtime says of its heap.
type heapState struct {
	bytes       uint64 // bytes is the memory taken from the system and not given back, whether in use, garbage or free.
	collections uint64
	collectable bool // GOGC is not off.
}

// keepCollecting calls collect whenever a large heap has had no collection for an interval, until ctx ends.
//
// Serving allocates nothing, so the runtime would collect only every two minutes, and it takes three collections until
// it has given memory back. It does that in the background, a millisecond at a time. debug.FreeOSMemory would do it
// all at once, and stop a server that has one processor meanwhile.
func keepCollecting(ctx context.Context, read func() heapState, collect func()) {
	ticker := time.NewTicker(collectInterval)
	defer ticker.Stop()
	var seen uint64
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		heap := read()
		if heap.collectable && heap.bytes > smallHeapBytes && heap.collections == seen {
			collect()
			heap = read()
		}
		seen = heap.collections
	}
}

// startCollecting runs keepCollecting on this process until stop is called, and keepSmall unless GOGC is set.
func startCollecting() (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go keepCollecting(ctx, readHeap, runtime.GC)
	if os.Getenv("GOGC") == "" {
		go keepSmall(ctx)
	}
	return stop
}

func readHeap() heapState {
	samples := [...]metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/gc/gogc:percent"},
	}
	metrics.Read(samples[:])
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	return heapState{bytes: value(0) + value(1) + value(2), collections: value(3), collectable: int64(value(4)) >= 0}
}
