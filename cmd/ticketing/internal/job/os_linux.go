package job

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// dieWithParent makes a child die with the thread that started it.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// keepDyingWithParent makes the program that the calling thread executes die with the parent, as this process does. The
// kernel keeps that setting per thread, and the thread that executes need not be the first one.
func keepDyingWithParent() { unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(syscall.SIGKILL), 0, 0, 0) }

// inheritsIgnoredSIGPIPE reports whether this process was started with SIGPIPE ignored, as systemd starts a service.
// Call it before anything can raise that signal.
//
// The Go runtime installs its own handler before main, and signal.Ignored does not report what was there before. But
// the runtime remembers it: a SIGPIPE on a thread that runs no goroutine is treated as it would have been without Go.
// So it is dropped if it was ignored, and reaches signal.Notify otherwise. The runtime's monitor, which is the second
// thread of the process, is such a thread. If a later Go changes that, the answer is no, and a test fails.
func inheritsIgnoredSIGPIPE() bool {
	threads := listNumbers("/proc/self/task")
	if len(threads) < 2 {
		return false
	}
	arrived := make(chan os.Signal, 2)
	signal.Notify(arrived, syscall.SIGPIPE, barrierSignal)
	defer signal.Stop(arrived)
	for _, sig := range []syscall.Signal{syscall.SIGPIPE, barrierSignal} {
		if unix.Tgkill(os.Getpid(), threads[1], sig) != nil {
			return false
		}
	}
	select {
	case first := <-arrived:
		return first == barrierSignal
	case <-time.After(barrierWait):
		return false
	}
}
