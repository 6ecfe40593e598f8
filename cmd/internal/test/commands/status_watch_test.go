//go:build linux

package commands

import "testing"

func TestStatusWatchOnATerminal(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	c := openConsole(t, s.ClientEnv)
	c.Enter("./ticketing status --watch; printf '\\nended %d\\n' $?")
	c.Await("\x1b[Keach second")
	s.acquire("since-the-start")
	s.abandon("brief")
	c.Await("\x1b[K\"since-the-start\"")
	c.Await("\x1b[KAGO")
	c.Press(3)
	c.Await("ended 0")
}
