package bench

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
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
	cmd    *exec.Cmd
	addr   string
	admin  string        // URL of a server's admin endpoint
	exited chan struct{} // closed when the process has ended
}

// start starts a process that will listen on addr, bound to the processors, and waits until it does.
func (l *lab) start(cpus []int, addr string, cmd *exec.Cmd) *child {
	l.t.Helper()
	c := &child{cmd: cmd, addr: addr, exited: make(chan struct{})}
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var err error
	l.bound(cpus, func() { err = cmd.Start() })
	l.must(err)
	go func() {
		defer close(c.exited)
		cmd.Wait()
	}()
	l.t.Cleanup(c.kill)
	l.eventually("listening on "+addr, func() bool {
		select {
		case <-c.exited:
			l.t.Fatalf("%v ended at its start: %v", cmd, cmd.ProcessState)
		default:
		}
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	return c
}

// startServer starts a server. extra are variables.
func (l *lab) startServer(cpus []int, extra ...string) *child {
	l.t.Helper()
	addr, admin := freeAddress(), freeAddress()
	cmd := l.command("server")
	cmd.Env = append(cmd.Env, append([]string{"TICKETING_LISTEN=" + addr, "TICKETING_ADMIN_LISTEN=" + admin, "TICKETING_LOG_LEVEL=error"}, extra...)...)
	c := l.start(cpus, addr, cmd)
	c.admin = "http://" + admin
	return c
}

// startEcho starts the bare echo server.
func (l *lab) startEcho(cpus []int) *child {
	l.t.Helper()
	addr := freeAddress()
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), echoVariable+"="+addr)
	return l.start(cpus, addr, cmd)
}

// command prepares the binary that is measured, without settings of whoever runs the tests.
func (l *lab) command(args ...string) *exec.Cmd {
	cmd := exec.Command(l.binary, args...)
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "TICKETING_") && !strings.HasPrefix(e, "NOTIFY_") && !strings.HasPrefix(e, "WATCHDOG_") {
			cmd.Env = append(cmd.Env, e)
		}
	}
	return cmd
}

func (c *child) pid() int { return c.cmd.Process.Pid }

// kill ends the process as a power failure would.
func (c *child) kill() {
	c.cmd.Process.Kill()
	<-c.exited
}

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

// portsTried keeps freeAddress from naming a port again before its server has started.
var portsTried atomic.Int32

// freeAddress returns a loopback address that nobody listens on. Its port is below those that the kernel gives to clients,
// of which there are many here.
func freeAddress() string {
	for {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 10_000+(os.Getpid()+int(portsTried.Add(1)))%20_000))
		if err == nil {
			defer l.Close()
			return l.Addr().String()
		}
	}
}

// eventually waits until the condition holds, for half a minute at most.
func (l *lab) eventually(what string, holds func() bool) {
	l.t.Helper()
	look := time.NewTicker(10 * time.Millisecond)
	defer look.Stop()
	limit := time.After(30 * time.Second)
	for !holds() {
		select {
		case <-look.C:
		case <-limit:
			l.t.Fatalf("does not come true: %s", what)
		}
	}
}

// must ends the row with an error.
func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}
