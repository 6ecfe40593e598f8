//go:build unix

// Runtests runs `go test` with the arguments that it is given, for `make test` and its like.
//
// It prints a line for each package and the output of what failed. At the end it counts the tests that passed, and
// names those that could not run, with their reasons. A test that belongs to another command is not named: its reason
// ends in "runs it", as in "takes long: LONG=1 runs it". The tests that need a quiet machine are counted in one line.
//
// On Linux it fails if the tests leave a process behind, and kills that process.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// grace is how long a process may take to end after the tests have ended.
const grace = 10 * time.Second

func main() {
	cmd := exec.Command("go", append([]string{"test", "-json"}, os.Args[1:]...)...)
	if err := run(cmd, os.Stdout, grace); err != nil {
		fmt.Fprintln(os.Stdout, "FAILED:", err)
		os.Exit(1)
	}
}

// run runs cmd, which prints the events of `go test -json`, and writes the report.
func run(cmd *exec.Cmd, out io.Writer, grace time.Duration) error {
	if err := adoptOrphans(); err != nil {
		return err
	}
	events, input, err := os.Pipe()
	if err != nil {
		return err
	}
	defer events.Close()
	cmd.Stdout, cmd.Stderr = input, input
	// In a session of their own, the tests see the same job control with a terminal and without one.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	signals := catchSignals()
	err = cmd.Start()
	input.Close()
	if err != nil {
		return err
	}
	go func() {
		for s := range signals {
			syscall.Kill(-cmd.Process.Pid, s.(syscall.Signal))
		}
	}()

	r := newReport(out)
	read := make(chan struct{})
	go func() {
		defer close(read)
		r.read(events)
	}()
	status, err := reapUntil(cmd.Process.Pid)
	left := killLeftovers(grace)
	<-read
	r.summarize()
	for _, process := range left {
		fmt.Fprintln(out, "left behind:", process)
	}
	switch {
	case err != nil:
		return err
	case status != 0:
		return fmt.Errorf("go test: %s", r.failures())
	case len(left) > 0:
		return fmt.Errorf("the tests left %d processes behind", len(left))
	case r.passed == 0:
		return errors.New("no test has run")
	}
	return nil
}

// catchSignals returns Control-C and its like, which the tests must get, unless this process was told to ignore them.
//
// A child inherits an ignored signal, but not a caught one. So signals that may be ignored are caught and dropped, and
// the tests can always send them to their own processes. For example, nohup ignores SIGHUP, the background of a script
// ignores SIGINT, and $(...) in an interactive shell ignores the signals of job control.
func catchSignals() <-chan os.Signal {
	forwarded, dropped := make(chan os.Signal, 1), make(chan os.Signal, 1)
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		if signal.Ignored(s) {
			signal.Notify(dropped, s)
		} else {
			signal.Notify(forwarded, s)
		}
	}
	signal.Notify(dropped, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	return forwarded
}

// reapUntil reaps children until pid ends. Orphans are reaped at once, because tests check that processes are gone.
func reapUntil(pid int) (status syscall.WaitStatus, err error) {
	for {
		ended, err := syscall.Wait4(-1, &status, 0, nil)
		if ended == pid || err != nil && err != syscall.EINTR {
			return status, err
		}
	}
}
