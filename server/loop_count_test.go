package server

import (
	"runtime"
	"testing"
)

// The runtime sets GOMAXPROCS by the quota of the cgroup.
func TestLoopsFollowTheProcessorsThatMayBeUsed(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, test := range [][2]int{{2, 1}, {6, 3}, {16, maxLoops}} {
		if runtime.GOMAXPROCS(test[0]); loopCount() != test[1] {
			t.Errorf("%d processors: %d loops, want %d", test[0], loopCount(), test[1])
		}
	}
}
