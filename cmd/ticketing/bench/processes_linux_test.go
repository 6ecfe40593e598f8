package bench

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"ticketing.internal/cmd/internal/rig"
)

// echoVariable makes the test binary an echo server at that address.
const echoVariable = "BENCH_ECHO"

func TestMain(m *testing.M) {
	// The load's system calls keep their processor (drive), so the runtime needs another one.
	runtime.GOMAXPROCS(max(2, runtime.NumCPU()))
	if addr := os.Getenv(echoVariable); addr != "" {
		fmt.Fprintln(os.Stderr, serveEcho(addr))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// child is a process that is measured. It ends with its row of the table, if not before.
type child struct {
	*rig.Running
	addr  string
	admin string // URL of a server's admin endpoint
}

// start starts a process that will listen on addr, bound to the processors, and waits until it does.
func (l *lab) start(cpus []int, addr string, cmd *exec.Cmd) *child {
	l.t.Helper()
	c := &child{addr: addr}
	cmd.Stderr = os.Stderr
	l.bound(cpus, func() { c.Running = rig.StartCommand(l.t, cmd) })
	rig.Eventually(l.t, "listening on "+addr, func() bool {
		if c.HasEnded() {
			l.t.Fatalf("%v ended at its start: %v", cmd, cmd.ProcessState)
		}
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	return c
}

// command prepares the binary that is measured.
func (l *lab) command(args ...string) *exec.Cmd { return rig.CommandOf(l.t, l.binary, nil, args...) }

// startServer starts a server. extra are variables.
func (l *lab) startServer(cpus []int, extra ...string) *child {
	l.t.Helper()
	addr, admin := rig.FreeAddr(l.t), rig.FreeAddr(l.t)
	cmd := l.command("server")
	cmd.Env = append(cmd.Env, append([]string{"TICKETING_LISTEN=" + addr, "TICKETING_ADMIN_LISTEN=" + admin, "TICKETING_LOG_LEVEL=error"}, extra...)...)
	c := l.start(cpus, addr, cmd)
	c.admin = "http://" + admin
	return c
}

// startEcho starts the bare echo server.
func (l *lab) startEcho(cpus []int) *child {
	l.t.Helper()
	addr := rig.FreeAddr(l.t)
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), echoVariable+"="+addr)
	return l.start(cpus, addr, cmd)
}

func (c *child) pid() int { return c.Process.Pid }

// bound runs f on a thread that is bound to the processors, as are the processes that f starts. No processors: all.
func (l *lab) bound(cpus []int, f func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if len(cpus) > 0 {
		var before, set unix.CPUSet
		for _, cpu := range cpus {
			set.Set(cpu)
		}
		l.must(unix.SchedGetaffinity(0, &before))
		l.must(unix.SchedSetaffinity(0, &set))
		defer unix.SchedSetaffinity(0, &before)
	}
	f()
}

// processors are those that this thread may run on.
func processors() (cpus []int) {
	var set unix.CPUSet
	if unix.SchedGetaffinity(0, &set) == nil {
		for i := range 8 * int(unsafe.Sizeof(set)) {
			if set.IsSet(i) {
				cpus = append(cpus, i)
			}
		}
	}
	return cpus
}

// must ends the row with an error.
func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}
