//go:build unix

package servercmd

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func collectorPercent() uint64 {
	samples := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

func TestOnlyASmallHeapIsCollectedEarly(t *testing.T) {
	t.Setenv("GOGC", "")
	await := func(what string, percent uint64) {
		t.Helper()
		rig.Eventually(t, what, func() bool {
			runtime.GC()
			return collectorPercent() == percent
		})
	}
	stop := startCollecting()
	defer stop()
	await("a low GOGC for a small heap", smallPercent)
	large := make([]byte, smallLiveBytes)
	await("the default for a large heap", usualPercent)
	runtime.KeepAlive(large)
	await("a low GOGC for a heap that has shrunk", smallPercent)
	stop()
	await("the default after the stop", usualPercent)
}

func TestTheUsersGOGCStays(t *testing.T) {
	t.Setenv("GOGC", "70")
	defer debug.SetGCPercent(debug.SetGCPercent(70))
	defer startCollecting()()
	for range 10 {
		runtime.GC()
		if percent := collectorPercent(); percent != 70 {
			t.Fatalf("GOGC has become %d", percent)
		}
	}
}
