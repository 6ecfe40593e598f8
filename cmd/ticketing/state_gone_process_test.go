package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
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
		eventually(t, "the removal", func() bool { return os.RemoveAll(dir) == nil })
		eventually(t, "the server misses its directory", func() bool { return strings.Contains(s.run("status", "--json").stdout, "is gone") })
		if got := s.run("acquire", "--wait", "0s", "other"); got.code != exitNotGranted {
			t.Errorf("without its directory: exit code %d\n%s%s", got.code, got.stdout, got.stderr)
		}
	}
	refuses()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the server goes on", func() bool { return s.run("acquire", "--wait", "0s", "another").code == exitOK })
	if _, err := os.Stat(filepath.Join(dir, "ticketing.state")); err != nil {
		t.Error(err)
	}
	run(t, []string{"TICKETING_LISTEN=127.0.0.1:0", "TICKETING_ADMIN_LISTEN=off", "TICKETING_STATE_DIR=" + dir}).expect(t, exitConfig)
	refuses()
	s.signal(syscall.SIGTERM)
	got := s.wait().expect(t, exitNegative)
	if !strings.Contains(got.stderr, `"level":"ERROR"`) || !strings.Contains(got.stderr, "before the next start") {
		t.Errorf("at the end it says\n%s", got.stderr)
	}
}
