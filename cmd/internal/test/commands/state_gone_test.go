package commands

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// A single server whose state directory is removed grants nothing until there is one again. If it stops before, it says what its next process
// cannot know, and how long to wait.
func TestServerWhoseStateDirectoryIsRemoved(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "state")
	s := startTestServer(t, "TICKETING_STATE_DIR="+dir, "TICKETING_DRAIN_TIMEOUT=100ms")
	s.acquire("order", "--lease", "60s")
	refuses := func() {
		t.Helper()
		rig.Eventually(t, "the removal", func() bool { return os.RemoveAll(dir) == nil })
		rig.Eventually(t, "the server misses its directory", func() bool { return strings.Contains(s.Run("status", "--json").Stdout, "is gone") })
		if got := s.Run("acquire", "--wait", "0s", "other"); got.Code != exitNotGranted {
			t.Errorf("without its directory: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
		}
	}
	refuses()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	rig.Eventually(t, "the server goes on", func() bool { return s.Run("acquire", "--wait", "0s", "another").Code == exitOK })
	if _, err := os.Stat(filepath.Join(dir, "ticketing.state")); err != nil {
		t.Error(err)
	}
	rig.Run(t, []string{"TICKETING_LISTEN=127.0.0.1:0", "TICKETING_ADMIN_LISTEN=off", "TICKETING_STATE_DIR=" + dir}).Expect(t, exitConfig)
	refuses()
	s.Signal(syscall.SIGTERM)
	got := s.Await().Expect(t, exitNegative)
	if !strings.Contains(got.Stderr, `"level":"ERROR"`) || !strings.Contains(got.Stderr, "before the next start") {
		t.Errorf("at the end it says\n%s", got.Stderr)
	}
}
