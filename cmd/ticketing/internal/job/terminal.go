//go:build unix

package job

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ticketing.internal/cmd/internal/cli"
)

// handTerminal makes the process group to the foreground, if from is. A process in the background can do that only while it ignores
// SIGTTOU.
func handTerminal(file *os.File, from, to int) {
	if cli.Foreground(file) == from {
		unix.IoctlSetPointerInt(int(file.Fd()), unix.TIOCSPGRP, to)
	}
}

// reclaimTerminal takes the terminal back from a command that has ended. wasOurs: this job had it at the start.
func (r *Job) reclaimTerminal(wasOurs bool) {
	holder := cli.Foreground(r.terminal)
	if holder > 0 && (holder == r.family.group || wasOurs && syscall.Kill(-holder, 0) == syscall.ESRCH) {
		signal.Ignore(syscall.SIGTTOU)
		handTerminal(r.terminal, holder, r.own)
	}
}

// followStop does job control for a command in a group of its own, which the signal has stopped.
func (r *Job) followStop(stop syscall.Signal) {
	wantsTerminal := stop == syscall.SIGTTIN || stop == syscall.SIGTTOU
	switch {
	case r.sharesGroup:
	case wantsTerminal && cli.Foreground(r.terminal) == r.own:
		// A shell that brings a running job to the foreground sends no signal.
		handTerminal(r.terminal, r.own, r.family.group)
		r.resume()
	case wantsTerminal || stop == syscall.SIGTSTP:
		r.suspend()
	}
}

// suspend stops this process's own group, as job control stopped the command's, until the shell continues it. The
// guard goes on: at the deadline it kills the command, stopped or not.
func (r *Job) suspend() {
	handTerminal(r.terminal, r.family.group, r.own)
	// Not SIGTSTP: once it has been caught, package signal does not restore its default action.
	syscall.Kill(0, syscall.SIGTTIN)
	// If no shell could continue the group, the kernel has dropped the signal. If one can, this timer stops too.
	time.AfterFunc(100*time.Millisecond, func() { r.signals <- syscall.SIGCONT })
}

// resume continues the command, in the foreground if this process is there now, unless the lock has ended meanwhile.
func (r *Job) resume() {
	if r.left() <= 0 || r.family.group == 0 { // There is no group if the keeper died before it reported the start.
		return
	}
	handTerminal(r.Stdin, r.own, r.family.group)
	syscall.Kill(-r.family.group, syscall.SIGCONT)
}
