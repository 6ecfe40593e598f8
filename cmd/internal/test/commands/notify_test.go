package commands

import (
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
)

// serviceManager returns the path of a socket for NOTIFY_SOCKET, and a function that waits for the next message.
func serviceManager(t *testing.T) (path string, next func() string) {
	path = filepath.Join(rig.ShortTempDir(t), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Skip("there are no datagram sockets here:", err)
	}
	t.Cleanup(func() { manager.Close() })
	manager.SetReadDeadline(time.Now().Add(rig.Patience))
	return path, func() string {
		t.Helper()
		b := make([]byte, 4096)
		n, err := manager.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(b[:n])
	}
}

// A service manager must not take a node that waits for its cluster for dead: it is ready when its ports are open,
// and shows signs of life.
func TestNodeThatWaitsNotifiesItsServiceManager(t *testing.T) {
	t.Parallel()
	path, next := serviceManager(t)
	c := rig.NewCluster(t, 3)
	alone := c.Nodes[0]
	alone.Env = append(alone.Env, "NOTIFY_SOCKET="+path, "WATCHDOG_USEC=1000000")
	p := c.Start(alone)
	told := map[string]int{}
	for told["READY=1"] == 0 || told["WATCHDOG=1"] < 3 {
		text := next()
		if strings.HasPrefix(text, "STATUS=") {
			continue
		}
		if told[text]++; text != "READY=1" && text != "WATCHDOG=1" || told["READY=1"] > 1 {
			t.Fatalf("told %q, of %v", text, told)
		}
	}
	p.Signal(syscall.SIGTERM)
	for text := next(); text != "STOPPING=1"; text = next() {
		if text != "WATCHDOG=1" && !strings.HasPrefix(text, "STATUS=") {
			t.Fatalf("told %q at the stop", text)
		}
	}
	p.Await().Expect(t, exitOK)
}
