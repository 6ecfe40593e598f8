//go:build unix

package servercmd

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	usualPercent = 100 // This is the default of GOGC.
	smallPercent = 20
	// smallLiveBytes is the most that a heap has in use while it counts as small. Collecting it takes about 1 ms.
	smallLiveBytes = 8 << 20
)

// keepSmall lowers GOGC while the heap is small, until ctx ends.
//
// Each HTTP request to the admin endpoint leaves some garbage. By default the runtime lets garbage pile up until the
// heap has doubled and has at least 4 MiB, so a monitored server would take twice the memory that it needs. A large
// heap keeps the default, because its collections cost more. GOMEMLIMIT applies in both cases.
func keepSmall(ctx context.Context) {
	defer debug.SetGCPercent(usualPercent)
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for percent := usualPercent; ctx.Err() == nil; {
		collected := nextCollection()
		metrics.Read(live)
		// Setting it stops all goroutines for a moment, so that is done only for a change.
		if wanted := percentFor(live[0].Value.Uint64()); wanted != percent {
			percent = wanted
			debug.SetGCPercent(percent)
		}
		select {
		case <-collected:
		case <-ctx.Done():
		}
	}
}

// percentFor returns GOGC for a heap in which the last collection found so many bytes in use; 0: there was none yet.
// The first collection is not brought forward, because the collector's own tables take about 1 MB from then on.
func percentFor(liveBytes uint64) int {
	if 0 < liveBytes && liveBytes <= smallLiveBytes {
		return smallPercent
	}
	return usualPercent
}

// nextCollection returns a channel that is closed after the next collection.
func nextCollection() <-chan struct{} {
	collected := make(chan struct{})
	// An object with a pointer shares its memory with no other, so it is freed at once.
	runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, collected)
	return collected
}
