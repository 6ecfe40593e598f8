//go:build unix

package servercmd

import (
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALargeHeapWithoutCollectionsIsCollected(t *testing.T) {
	for _, test := range []struct {
		name   string
		heap   heapState
		others uint64 // The runtime itself collects this often between two readings.
		want   int
	}{
		{"large", heapState{bytes: 100 << 20, collectable: true}, 0, 4},
		{"small", heapState{bytes: smallHeapBytes, collectable: true}, 0, 0},
		{"collected anyway", heapState{bytes: 100 << 20, collectable: true}, 1, 0},
		{"GOGC=off", heapState{bytes: 100 << 20}, 0, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				heap, collected := test.heap, make(chan struct{}, 100)
				read := func() heapState {
					heap.collections += test.others
					return heap
				}
				go keepCollecting(t.Context(), read, func() {
					heap.collections++
					collected <- struct{}{}
				})
				<-time.After(4*collectInterval + time.Second)
				if len(collected) != test.want {
					t.Errorf("%d collections in four intervals, want %d", len(collected), test.want)
				}
			})
		})
	}
}

func TestTheHeapIsReadFromTheRuntime(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	before := readHeap()
	debug.SetGCPercent(100)
	large := make([]byte, 2*smallHeapBytes)
	runtime.GC()
	after := readHeap()
	runtime.KeepAlive(large)
	if before.collectable || !after.collectable || after.collections <= before.collections {
		t.Errorf("with GOGC=off: %+v; with GOGC=100, after a collection: %+v", before, after)
	}
	if after.bytes < uint64(len(large)) {
		t.Errorf("the heap has %d bytes, and a slice in it %d", after.bytes, len(large))
	}
}
