//go:build unix

package job

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"ticketing.internal/cmd/internal/cli"
)

// watchOrder tells a guard the command, the group, the keeper and the session of a family, and when to kill it.
const watchOrder = "watch %d %d %d %d %d\n"

// startGuard starts a guard, in a process group of its own, out of reach of the terminal's signals. It stays in the
// session, so that it is signalled with the rest if ticketing itself runs under another ticketing. Its
// environment has the two halves of family.mark under other names, so that the guard is not marked itself.
func startGuard(key string, token uint64) (*helper, error) {
	return startHelper(&exec.Cmd{
		// The guard gets no secrets, and needs little memory.
		Env: []string{fewThreads, "KEY=" + key, fmt.Sprint("FENCE=", token)},
		Dir: "/", SysProcAttr: &syscall.SysProcAttr{Setpgid: true},
	}, "guard")
}

// watch tells a new guard which family to kill at until, on cli.SuspendClock. The pipe keeps that until the guard has
// started, also if ticketing is killed meanwhile.
func (h *helper) watch(f family, until time.Duration) error {
	h.tell(f, until) // An error means that the guard has ended, which ready notices.
	return h.ready()
}

// tell gives a guard its family and its deadline.
func (h *helper) tell(f family, until time.Duration) error {
	return h.order(watchOrder, f.command, f.group, f.keeper, f.session, int64(until))
}

// runGuard is the guard's process.
func runGuard(p *cli.Process, args []string) error {
	// Stopping a whole service signals this process too, while the command may still need time to end.
	seen := newWitness()
	parent, err := openParentPipe(args)
	if err != nil {
		return err
	}
	f := newFamily()
	until := never
	for {
		// Timers stand still while the machine is suspended, and the lease does not. After a pause of this process a
		// later deadline may wait in the pipe, so that is read once more.
		left := until - cli.SuspendClock()
		parent.file.SetReadDeadline(time.Now().Add(min(max(left, time.Millisecond), longestSleep)))
		line, err := parent.orders.ReadString('\n')
		if err == nil {
			fmt.Sscanf(line, watchOrder, &f.command, &f.group, &f.keeper, &f.session, &until)
			f.learnSuSession(line)
			seen.answer(line, parent)
		} else if left <= 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	if f.keeper <= 1 && f.group <= 1 {
		return cli.ExitWith(cli.ExitNegative) // ticketing has ended without starting anything.
	}
	f.kill()
	if f.keeper != 0 {
		// Reading the environments of a whole session is slow, so it must not delay the first SIGKILL.
		env := p.Env()
		f.mark = [2]string{"TICKETING_LOCK_KEY=" + env["KEY"], "TICKETING_LOCK_TOKEN=" + env["FENCE"]}
		f.kill()
		syscall.Kill(f.keeper, syscall.SIGKILL) // It may be about to start the command.
	}
	return nil
}
