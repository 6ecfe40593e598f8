//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/config"
)

func lockCommand() *command {
	var f lockFlags
	c := &command{
		name:    "lock",
		args:    "[--wait 10s] [--lease 60s] KEY -- CMD ARGS...",
		takes:   keyAndCommand,
		summary: "run CMD while holding KEY",
		details: `Others that ask for KEY wait, and run their CMD after this one. For a job that every machine starts and one shall run,
such as a line in a crontab, use ticketing once.

CMD runs without a shell, in a process group of its own, in the foreground if ticketing lock was. Signals are passed
on to the group. The lease is not renewed. When 10 % of it is left (at least 1 s, at most half),
the group gets SIGTERM. At the deadline it gets SIGKILL. It also gets SIGKILL when ticketing lock itself is
killed. When CMD exits, the rest of its group is killed before KEY is released.

What leaves the process group (setsid, a daemon, a container engine's child, a command under sudo) is beyond reach.
Only fencing stops that: hand TICKETING_LOCK_TOKEN to the resource, which refuses a smaller token than it has seen.

CMD finds in its environment:
  TICKETING_LOCK_KEY       KEY
  TICKETING_LOCK_TOKEN     the fencing token
  TICKETING_LOCK_DEADLINE  when the lock ends, in UTC, as in 2026-11-29T23:04:05.123Z
It does not find TICKETING_TOKEN and other secrets there. A CMD that talks to the server itself needs TICKETING_TOKEN_FILE.`,
		environ: clientEnviron(),
		exits: append([]string{"... CMD's own, or 128 + n if signal n ended it; also if KEY could not be released (a line says so)",
			"70 the lease ran out and CMD was ended"},
			append(clientExits(), "126 CMD cannot be executed", "127 there is no CMD")...),
		example: "ticketing lock --wait 10s --lease 60s account-7 -- sh -c 'echo \"my token is $TICKETING_LOCK_TOKEN\"'",
	}
	f.register(&c.flags)
	c.run = func(p *process, args []string) error {
		r, err := takeForCommand(p, &f, args)
		if err != nil {
			return err
		}
		r.lead = termLead(f.lease, time.Until(r.ticket.Deadline()))
		err = r.run()
		failed := r.ticket.Release(context.Background())
		if failed != nil && !(r.overdue && errors.Is(failed, client.ErrNotHeld)) { // the lease that has run out is no news
			writeError(r.stderr, "lock", failed.Error())
		}
		return err
	}
	return c
}

// takeForCommand acquires the KEY of KEY -- CMD ARGS... and returns the command, which is there but has not begun.
func takeForCommand(p *process, f *lockFlags, args []string) (*lockedRun, error) {
	if len(args) > 0 && args[0] == "--" { // lock -- -key -- CMD
		args = args[1:]
	}
	if len(args) < 3 || args[1] != "--" {
		return nil, usageError("want KEY -- CMD ARGS..., with -- in between")
	}
	r := &lockedRun{process: p, argv: args[2:], signals: make(chan os.Signal, 16)}
	var err error
	if r.path, err = exec.LookPath(r.argv[0]); err != nil {
		if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			return nil, withExit(exitNotFound, err)
		}
		return nil, withExit(exitNotExecutable, err)
	}
	// SIGPIPE is caught so that writing to a closed stderr does not end us.
	r.catch(syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGPIPE)
	r.ticket, err = acquireUnlessSignalled(p, f, args[0], r.signals)
	return r, err
}

// acquireUnlessSignalled acquires; a signal meanwhile ends the attempt.
func acquireUnlessSignalled(p *process, f *lockFlags, key string, signals chan os.Signal) (ticket *client.Ticket, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	over := make(chan struct{})
	go func() {
		defer close(over)
		ticket, err = f.acquire(ctx, p, key)
	}()
	for waiting := true; waiting; {
		select {
		case sig := <-signals:
			if sig != syscall.SIGUSR1 && sig != syscall.SIGUSR2 && sig != syscall.SIGPIPE {
				cancel()
			}
		case <-over:
			waiting = false
		}
	}
	if err != nil || ctx.Err() == nil {
		return ticket, err
	}
	// The signal and the grant have crossed.
	if err := ticket.Release(context.Background()); err != nil {
		return nil, fmt.Errorf("interrupted, and the lock is held until its lease ends: %w", err)
	}
	return nil, withExit(exitNotGranted, errors.New("interrupted: the lock was given back"))
}

// termLead is how long before the deadline the command gets SIGTERM, but not before half the lease is over. left is the time to the
// deadline.
func termLead(lease, left time.Duration) time.Duration {
	return min(max(lease/10, time.Second), max(left-lease/2, 0))
}

// lockedRun is a command that runs while a lock is held, or once it was taken.
type lockedRun struct {
	*process
	ticket  *client.Ticket
	path    string // the command's file
	argv    []string
	signals chan os.Signal
	free    bool          // it may outlive the lease, and leave processes behind
	lead    time.Duration // it gets SIGTERM that long before the deadline
	guard   *helper
	own     int  // this process's group
	group   int  // the command's, which has its pid
	overdue bool // it was told to end because of the lease
}

// catch has signals sent to r.signals. SIGHUP or SIGINT that our parent has set to be ignored is not ours to catch, and stays ignored
// in the command; for other signals the runtime does not report that.
func (r *lockedRun) catch(signals ...os.Signal) {
	for _, sig := range signals {
		if !signal.Ignored(sig) {
			signal.Notify(r.signals, sig)
		}
	}
}

// run starts the command and sees it through. Its error has the exit code.
func (r *lockedRun) run() error {
	// The command dies with the thread that starts it: this one, which lasts until the process ends.
	runtime.LockOSThread()
	var err error
	if r.guard, err = startGuard(); err != nil {
		return fmt.Errorf("starting the process that watches over the command: %w", err)
	}
	cmd := &exec.Cmd{Env: r.commandEnviron(), Stdin: r.stdin, Stdout: r.stdout, Stderr: r.stderr, SysProcAttr: dieWithParent()}
	cmd.SysProcAttr.Setpgid = true
	r.catch(syscall.SIGTSTP, syscall.SIGCONT, syscall.SIGWINCH)
	launch, err := startHelper(cmd, "lock-launch", append([]string{r.path}, r.argv...)...)
	if err == nil {
		err = launch.ready()
	}
	if err != nil {
		r.guard.end()
		return withExit(exitNotExecutable, fmt.Errorf("starting the process that becomes the command: %w", err))
	}
	r.own, r.group = syscall.Getpgrp(), cmd.Process.Pid
	signal.Ignore(syscall.SIGTTOU) // for handTerminal; the command must not inherit that
	defer handTerminal(r.stdin, r.group, r.own)
	child := childWait{pid: r.group}
	kill := true
	switch err = r.guard.watch(r.group, r.left()); {
	case err != nil:
		err = fmt.Errorf("the process that watches over the command: %w", err)
	case r.left() <= 0:
		r.overdue = true
	default:
		handTerminal(r.stdin, r.own, r.group)
		launch.pipe.Write([]byte{1}) // an error means that it has ended, which is noticed anyway
		r.watch(&child, launch.left)
		kill = !r.free
	}
	if kill { // The command is not reaped yet, so the number of its group cannot have been reused.
		syscall.Kill(-r.group, syscall.SIGKILL)
	}
	r.guard.end()
	status, reapErr := child.reap()
	// While this process was stopped, the guard may have been first.
	r.overdue = r.overdue || status.Signaled() && status.Signal() == syscall.SIGKILL && r.left() <= 0
	switch {
	case err != nil || reapErr != nil:
		return errors.Join(err, reapErr)
	case r.overdue:
		return withExit(exitLeaseOver, fmt.Errorf("the lease of %q ran out and the command was ended: it needs a longer --lease, or less work", r.ticket.Key()))
	case status.Signaled():
		return exitWith(128 + int(status.Signal()))
	}
	return exitWith(status.ExitStatus())
}

// left is the time until the command must have ended.
func (r *lockedRun) left() time.Duration {
	if r.free {
		return math.MaxInt64 / 2 // a century
	}
	return time.Until(r.ticket.Deadline())
}

// keepGuard replaces a guard that was killed. If that fails, the next call tries again.
func (r *lockedRun) keepGuard() {
	select {
	case <-r.guard.left:
	default:
		return
	}
	if next, err := startGuard(); err == nil && next.watch(r.group, r.left()) == nil {
		r.guard.end()
		r.guard = next
	}
}

// commandEnviron is the environment of the command. Secrets are none of its business; addresses and names of files stay.
func (r *lockedRun) commandEnviron() []string {
	const format = "2006-01-02T15:04:05.000Z07:00"
	hidden := append(config.SecretVariables(), "TICKETING_LOCK_KEY", "TICKETING_LOCK_TOKEN", "TICKETING_LOCK_DEADLINE")
	kept := slices.DeleteFunc(slices.Clone(r.environ), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(hidden, name)
	})
	return append(kept,
		"TICKETING_LOCK_KEY="+r.ticket.Key(),
		"TICKETING_LOCK_TOKEN="+fmt.Sprint(r.ticket.Token()),
		"TICKETING_LOCK_DEADLINE="+r.ticket.Deadline().UTC().Format(format))
}

// watch passes signals on and enforces the lease, until the command has ended. Signals are held back until the command is
// executed, because the process that waits to become it would lose some.
func (r *lockedRun) watch(child *childWait, begun <-chan struct{}) {
	var signals chan os.Signal
	changes := make(chan syscall.Signal)
	go func() {
		defer close(changes)
		for stop := child.next(); stop != 0; stop = child.next() {
			changes <- stop
		}
	}()
	look := time.NewTimer(0)
	defer look.Stop()
	for {
		select {
		case stop := <-changes:
			switch stop {
			case 0:
				return
			case syscall.SIGTSTP:
				r.suspend()
			case syscall.SIGTTIN, syscall.SIGTTOU:
				// It wants the terminal. A shell that brings a running job to the foreground sends no signal.
				if foreground(r.stdin) == r.own {
					r.resume()
				} else {
					r.suspend()
				}
			}
		case <-begun:
			begun, signals = nil, r.signals
		case sig := <-signals:
			switch sig {
			case syscall.SIGPIPE:
			case syscall.SIGCONT:
				r.resume()
			default:
				syscall.Kill(-r.group, sig.(syscall.Signal))
			}
		case <-look.C:
			// The deadline is checked again and again, because it comes nearer while the machine is suspended, and timers do not run.
			left := r.left()
			switch {
			case left <= 0:
				r.overdue = true
				syscall.Kill(-r.group, syscall.SIGKILL)
			case r.overdue:
			case left > r.lead:
				left -= r.lead
			default:
				r.overdue = true
				syscall.Kill(-r.group, syscall.SIGTERM)
				syscall.Kill(-r.group, syscall.SIGCONT) // a stopped process would not notice
				// Perhaps nobody reads stderr, and that must not delay the release.
				go writeError(r.stderr, "lock", fmt.Sprintf("the lease of %q ends soon: the command gets SIGTERM", r.ticket.Key()))
			}
			r.keepGuard()
			look.Reset(min(max(left, 10*time.Millisecond), 250*time.Millisecond))
		}
	}
}

// suspend stops this process's own group, as job control stopped the command's, until the shell continues it. The
// guard goes on: at the deadline it kills the command, stopped or not.
func (r *lockedRun) suspend() {
	handTerminal(r.stdin, r.group, r.own)
	// Not SIGTSTP: once it has been caught, package signal does not restore its default action.
	syscall.Kill(0, syscall.SIGTTIN)
	// If no shell could continue the group, the kernel has dropped the signal. If one can, this timer stops too.
	time.AfterFunc(100*time.Millisecond, r.resume)
}

// resume continues the command, in the foreground if this process is there now, unless the lock has ended meanwhile.
func (r *lockedRun) resume() {
	if r.left() <= 0 {
		return
	}
	handTerminal(r.stdin, r.own, r.group)
	syscall.Kill(-r.group, syscall.SIGCONT)
}
