package commands

import (
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// TestAWaitingNodeRestartsItself, in cmd/internal/test/chaos, also runs with both programs.

func TestBothServerProgramsEndAlike(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, c := range []struct {
		variable, args string
		code           int
		says           string
	}{
		{"TICKETING_MAX_KEYS=77", "--check", exitOK, "77"},
		{"TICKETING_MAX_KEYS=77", "--check=maybe", exitUsage, "true or false"},
		{"TICKETING_MAX_KEYS=77", "--help", exitOK, "ticketing-server"},
		{"TICKETING_MAX_KEYS=77", "--chek", exitUsage, "did you mean --check?"},
		{"TICKETING_MAX_KEYS=77", "status", exitUsage, `"status"`},
		{"TICKETING_MAX_KEYS=none", "", exitConfig, "none"},
		{"TICKETING_MAX_KESY=77", "--check", exitConfig, "TICKETING_MAX_KEYS"},
		{"TICKETING_LISTEN=" + taken.Addr().String(), "", exitNegative, "address already in use"},
	} {
		environ := []string{
			"TICKETING_LISTEN=127.0.0.1:0", "TICKETING_ADMIN_LISTEN=off", "TICKETING_LOG_LEVEL=error", c.variable,
		}
		args := strings.Fields(c.args)
		whole := rig.Run(t, environ, slices.Concat([]string{"server"}, args)...)
		alone := rig.RunCommand(t, rig.CommandOf(t, rig.ServerBinary(t), environ, args...))
		alone.Said(t, c.variable+" "+c.args, c.code, c.says)
		if alone != whole {
			t.Errorf("%+v: ticketing-server ends with\n%+v\nand ticketing with\n%+v", c, alone, whole)
		}
	}
}

func TestBothServerProgramsTellTheirVersion(t *testing.T) {
	t.Parallel()
	want := rig.Run(t, nil, "--version").Expect(t, exitOK)
	for _, arg := range []string{"--version", "version"} {
		if got := rig.RunCommand(t, rig.CommandOf(t, rig.ServerBinary(t), nil, arg)); got != want {
			t.Errorf("ticketing-server %s ends with\n%+v\nand ticketing with\n%+v", arg, got, want)
		}
	}
}

func TestBothServerProgramsObeySignals(t *testing.T) {
	t.Parallel()
	for _, program := range []string{rig.Binary(t), rig.ServerBinary(t)} {
		addr := rig.FreeAddr(t)
		environ := []string{"TICKETING_LISTEN=" + addr, "TICKETING_ADMIN_LISTEN=off", "TICKETING_DRAIN_TIMEOUT=1h"}
		s := rig.StartCommand(t, rig.CommandOf(t, program, environ, rig.ServerArguments(program)...))
		awaitLog := func(text string) {
			rig.Eventually(t, program+" logs "+text, func() bool { return strings.Contains(s.Log.String(), text) })
		}
		awaitLog("serving")
		awaitLog(rig.Version)
		holder := rig.Start(t, []string{"TICKETING_ADDRS=" + addr},
			"lock", "held", "--", "sh", "-c", "echo started; exec sleep 100")
		if holder.Line() != "started" {
			t.Fatal("the holder did not start")
		}
		s.Signal(syscall.SIGHUP)
		awaitLog("reloaded")
		s.Signal(syscall.SIGTERM)
		awaitLog("stopping")
		if s.HasEnded() {
			t.Errorf("%s did not wait for the holder", program)
		}
		s.Signal(syscall.SIGINT)
		s.Await().Expect(t, exitOK)
	}
}
