//go:build unix

package system

import (
	"strings"
	"testing"
)

// The exit code is the same for every fault of the state directory, so only these words name the cause.
func TestASecondProcessIsToldThatTheDirectoryIsInUse(t *testing.T) {
	if said := errStateLocked.Error(); !strings.Contains(said, "another process uses the directory") {
		t.Errorf("it is told %q", said)
	}
}
