//go:build unix

package job

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ticketing.internal/cmd/internal/cli"
)

// helper is a process of this very program that ticketing starts, at the other end of a pipe. Lines of text go down
// the pipe as orders, and come back as reports. There are three kinds of helper.
//
// The guard kills the family when ticketing cannot, because it has been killed (its end of the pipe closes) or stopped
// (the deadline passes). The signal that the kernel sends at a parent's death reaches only the command, and none of
// its children.
//
// The keeper is the parent of the command: see family. It starts the command when it is told to, once the guard is
// ready. So whenever ticketing is killed, either nothing of the command has run or all of it is ended.
//
// The launch takes the place of the keeper where there can be none. It leads a process group, and becomes the command.
type helper struct {
	cmd     *exec.Cmd
	pipe    *os.File
	reports chan report // It is closed when the process has ended, or has become the command.
	answers chan report // It gets the reports witnessed and missed, and is closed at the same time.

	suSessions map[int]bool // The helper has been told of these.
}

// report is a line from a helper.
type report struct {
	kind   reportKind
	number int
}

type reportKind int

const (
	started    reportKind = iota + 1 // The command runs, and the number is its pid.
	failed                           // The command could not be executed.
	stopped                          // The signal of that number has stopped the command.
	jobEndedBy                       // The signal of that number has ended the command, and the keeper has had it too.
	exited                           // The command has ended, and the number is its syscall.WaitStatus.
	childless                        // The keeper has no child left.
	witnessed                        // The helper has had the signal about which it was asked.
	missed                           // The helper has not had that signal.
	leftBySu                         // The session of that number is one of family.suSessions.
)

const (
	// signalQuestion asks a helper whether it has just had a signal.
	signalQuestion = "signal %d\n"
	// suSessionOrder tells a guard or a keeper of one of family.suSessions.
	suSessionOrder = "su %d\n"
	// endedSessionOrder takes a suSessionOrder back.
	endedSessionOrder = "ended %d\n"
	// fewThreads is the variable that keeps a helper small. Threads count towards the user's limit of processes.
	fewThreads = "GOMAXPROCS=1"
	// helperPatience is how long ticketing waits for a helper, which may be stopped.
	helperPatience = time.Second
)

var errHelperOnly = cli.UsageError("lock alone starts it")

// HelperCommands returns the commands as which the helper processes run. The program must offer them.
func HelperCommands() cli.HiddenTable {
	return cli.HiddenTable{"lock-guard": runGuard, "lock-launch": runLaunch, "lock-keeper": runKeeper}
}

// startHelper starts this program as `KIND lock-KIND NUMBER`. NUMBER is that of its end of the pipe. cmd says how it
// runs.
func startHelper(cmd *exec.Cmd, kind string) (*helper, error) {
	cmd.Path = "/proc/self/exe" // also if the file has been replaced meanwhile
	if _, err := os.Stat(cmd.Path); err != nil {
		if cmd.Path, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	h := &helper{cmd: cmd, pipe: pipeEnd(pair[0]), reports: make(chan report, 16), answers: make(chan report, 16)}
	h.suSessions = make(map[int]bool)
	// The other end is inherited under its own number. As one of ExtraFiles it could take the number of a file that our
	// parent has opened for the command.
	defer unix.Close(pair[1])
	// With "ticketing" in its arguments, `pkill -f ticketing` would look like a signal to every process.
	cmd.Args = []string{kind, "lock-" + kind, strconv.Itoa(pair[1])}
	return h, cmd.Start()
}

// pipeEnd is an end of the pipe, which no other program inherits.
func pipeEnd(number int) *os.File {
	unix.CloseOnExec(number)
	unix.SetNonblock(number, true) // so that Go can end a read
	return os.NewFile(uintptr(number), "pipe")
}

// ready waits until the process says that it is. From then on its reports are read.
func (h *helper) ready() error {
	if n, _ := h.pipe.Read(make([]byte, 1)); n == 0 {
		endHelpers(h)
		return fmt.Errorf("%v at its start: see whether the limits of processes and memory leave room", h.cmd.ProcessState)
	}
	go h.readReports()
	return nil
}

func (h *helper) readReports() {
	defer close(h.reports)
	defer close(h.answers)
	for lines := bufio.NewScanner(h.pipe); lines.Scan(); {
		var r report
		fmt.Sscan(lines.Text(), &r.kind, &r.number)
		if r.kind == witnessed || r.kind == missed {
			h.answers <- r
		} else {
			h.reports <- r
		}
	}
}

// order sends a short line. It does not wait long for a process that is stopped.
func (h *helper) order(format string, args ...any) error {
	h.pipe.SetWriteDeadline(time.Now().Add(helperPatience))
	_, err := fmt.Fprintf(h.pipe, format, args...)
	return err
}

// tellSuSessions tells a guard or a keeper of the sessions that it could not find after the end of their su, and of
// those that have ended.
func (h *helper) tellSuSessions(f family) {
	for session := range h.suSessions {
		if !f.suSessions[session] && h.order(endedSessionOrder, session) == nil {
			delete(h.suSessions, session)
		}
	}
	for session := range f.suSessions {
		if !h.suSessions[session] {
			h.suSessions[session] = h.order(suSessionOrder, session) == nil
		}
	}
}

// learnSuSession notes or forgets the session in a line from ticketing, if that line is an order of tellSuSessions.
func (f family) learnSuSession(line string) {
	var session int
	if _, err := fmt.Sscanf(line, suSessionOrder, &session); err == nil {
		f.suSessions[session] = true
	} else if _, err := fmt.Sscanf(line, endedSessionOrder, &session); err == nil {
		delete(f.suSessions, session)
	}
}

// hasHad asks a guard or a keeper whether it has just had sig. No answer counts as no.
func (h *helper) hasHad(sig syscall.Signal) bool {
	for len(h.answers) > 0 { // These have come too late.
		<-h.answers
	}
	if h.order(signalQuestion, int(sig)) != nil {
		return false
	}
	select {
	case answer := <-h.answers:
		return answer == report{witnessed, int(sig)}
	case <-time.After(helperPatience):
		return false
	}
}

// endHelpers ends the processes, in this order, before they can see their pipes close.
func endHelpers(helpers ...*helper) {
	for _, h := range helpers {
		h.cmd.Process.Kill()
	}
	for _, h := range helpers {
		h.cmd.Wait()
		h.pipe.Close()
	}
}

// parentPipe is a helper's end of the pipe.
type parentPipe struct {
	file   *os.File
	orders *bufio.Reader
}

// openParentPipe opens the pipe whose number is the helper's argument, and says that the helper is ready.
func openParentPipe(args []string) (*parentPipe, error) {
	if len(args) != 1 {
		return nil, errHelperOnly
	}
	number, err := strconv.Atoi(args[0])
	if err != nil {
		return nil, errHelperOnly
	}
	file := pipeEnd(number)
	file.Write([]byte{1}) // If ticketing has been killed, the pipe may still hold an order for the guard.
	return &parentPipe{file: file, orders: bufio.NewReader(file)}, nil
}

// report sends a line to ticketing. An error means that ticketing has ended, which the next read shows.
func (p *parentPipe) report(kind reportKind, number int) { fmt.Fprintln(p.file, int(kind), number) }
