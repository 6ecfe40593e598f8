//go:build unix

package rig

import (
	"io"
	"os/exec"
	"testing"
)

// Driver is a process that speaks the lines of `ticketing pipe`: that command itself, or the driver of a client.
type Driver struct {
	*Running
	Input io.WriteCloser
}

// StartDriver starts cmd at a place, and reads its greeting. That may take any time, because some drivers first
// compile themselves.
func StartDriver(t testing.TB, place Place, cmd *exec.Cmd) *Driver {
	t.Helper()
	input, err := cmd.StdinPipe()
	must(t, err)
	d := &Driver{Input: input}
	place.Do(func() { d.Running = StartCommand(t, cmd) })
	if greeting, err := d.Out.ReadString('\n'); greeting != "ticketing 1\n" {
		t.Fatalf("%s begins with %q (%v)\n%s", cmd, greeting, err, d.Log.String())
	}
	return d
}
