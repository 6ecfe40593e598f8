//go:build unix

package job

import (
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"ticketing.internal/cmd/internal/cli"
)

// runKeeper is the keeper's process. It starts the command, reports what becomes of it, and lives until ticketing kills
// it. If ticketing ends first, the keeper kills the family.
func runKeeper(p *cli.Process, args []string) error {
	runtime.LockOSThread() // The command dies with this thread.
	seen := newWitness()
	if !adoptOrphans() {
		return errHelperOnly
	}
	parent, err := openParentPipe(args)
	if err != nil {
		return err
	}
	f := newFamily()
	f.keeper = os.Getpid()
	var sharesGroup bool
	err = launchOnRequest(p, parent, func(order launchOrder, path string, argv []string) (err error) {
		seen.forget() // The command has missed these signals.
		attributes := &syscall.ProcAttr{Env: order.environ, Files: []uintptr{0, 1, 2}, Sys: dieWithParent()}
		attributes.Sys.Setpgid, sharesGroup = order.ownGroup, !order.ownGroup
		f.command, err = syscall.ForkExec(path, argv, attributes)
		return err
	})
	if err != nil {
		return err
	}
	parent.report(started, f.command)
	// This comes after the start, because the command must not inherit it.
	signal.Ignore(syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	go reapFamily(f.command, sharesGroup, parent, seen)
	for {
		line, err := parent.orders.ReadString('\n')
		if err != nil {
			f.kill()
			return cli.ExitWith(cli.ExitNegative)
		}
		f.learnSuSession(line)
		seen.answer(line, parent)
	}
}

// reapFamily waits for the command and for the orphans that the keeper adopts, until no child is left.
func reapFamily(command int, sharesGroup bool, parent *parentPipe, seen *witness) {
	var killed []int // su may have killed these orphans. They are collected, because each report searches /proc.
	for {
		options := syscall.WUNTRACED
		if len(killed) > 0 {
			options |= syscall.WNOHANG
		}
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, options, nil)
		switch {
		case err == syscall.ECHILD:
			parent.report(childless, 0)
			return
		case pid == 0:
			reportSuSessions(parent, killed)
			killed = nil
		case pid != command:
			if suMayHaveKilled(status) {
				killed = append(killed, pid)
			}
		case status.Stopped():
			parent.report(stopped, int(status.StopSignal()))
		default:
			command = 0 // An orphan may get the same number.
			sig := syscall.Signal(shellCode(status) - 128)
			if sharesGroup && endsSilently(sig) && seen.hasEverHad(sig) {
				parent.report(jobEndedBy, int(sig))
			}
			if alsoKilled, othersRemain := reapEnded(-1); othersRemain {
				reportSuSessions(parent, append(killed, alsoKilled...))
			} else { // This comes first, and saves ticketing a search for other processes.
				parent.report(childless, 0)
			}
			killed = nil
			parent.report(exited, int(status))
		}
	}
}

// suMayHaveKilled reports whether a process has ended by one of the two signals that su sends to its shell.
func suMayHaveKilled(status syscall.WaitStatus) bool {
	return status.Signal() == syscall.SIGTERM || status.Signal() == syscall.SIGKILL
}

// reportSuSessions reports the sessions that were led by the killed orphans, and still have a process.
func reportSuSessions(parent *parentPipe, killed []int) {
	for session := range liveSessions(killed) {
		parent.report(leftBySu, session)
	}
}

// reapEnded reaps the children that have ended, of those that wait4(2) selects by which. It returns those that su
// may have killed, and whether others remain.
func reapEnded(which int) (killed []int, othersRemain bool) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(which, &status, syscall.WNOHANG, nil)
		if pid <= 0 {
			return killed, err != syscall.ECHILD
		}
		if suMayHaveKilled(status) {
			killed = append(killed, pid)
		}
	}
}

// endsSilently reports whether the Go runtime dies by sig as a C program does.
func endsSilently(sig syscall.Signal) bool {
	return sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGHUP
}
