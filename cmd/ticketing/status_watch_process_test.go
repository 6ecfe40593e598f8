//go:build linux

package main

import (
	"os"
	"testing"
)

func TestStatusWatchOnATerminal(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	c := openConsole(t, s.environ)
	c.enter(os.Getenv(binaryVariable) + " status --watch; printf '\\nended %d\\n' $?")
	c.await("\x1b[Keach second")
	s.acquire("since-the-start")
	s.acquire("brief", "--lease", "1s")
	c.await("\x1b[K\"since-the-start\"")
	c.await("\x1b[KAGO")
	c.press(3)
	c.await("ended 0")
}
