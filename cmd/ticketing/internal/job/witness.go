//go:build unix

package job

import (
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"ticketing.internal/cmd/internal/cli"
)

const (
	// witnessTime is how long a signal that a helper has got counts as the twin of one that ticketing has got.
	witnessTime = 2 * time.Second
	// barrierSignal is a real-time signal of Linux that a process sends to itself. It arrives behind all that are
	// pending.
	barrierSignal = syscall.Signal(40)
	// barrierWait limits the wait for that signal, which may be blocked.
	barrierWait = time.Second
)

// witness remembers the signals that a helper process has got. They tell ticketing who else has had a signal.
//
// On a terminal the keeper is in the process group of the job, so a signal that reaches the keeper alone was sent to
// that group, as Control-C is. The guard has a process group of its own. A signal that reaches both helpers was sent to
// every process if SIGCONT comes with it, because systemd sends that pair, and so does an outer ticketing. Without
// SIGCONT it is in doubt: it may come from another supervisor, or from a tool that picks processes by their program.
type witness struct {
	barrier  sync.Mutex    // It is held while a barrierSignal is on its way.
	caughtUp chan struct{} // It gets a value for each barrierSignal.

	mu   sync.Mutex
	last map[os.Signal]time.Time // A signal about which ticketing has asked has the zero time.
}

// newWitness catches the signals that ticketing passes on, which then do not end this process.
func newWitness() *witness {
	w := &witness{caughtUp: make(chan struct{}, 16), last: make(map[os.Signal]time.Time)}
	signals := make(chan os.Signal, 64)
	cli.Catch(signals, forwardedSignals()...)
	signal.Notify(signals, syscall.SIGCONT, barrierSignal) // Catch would panic on a system without barrierSignal.
	go func() {
		for sig := range signals {
			if sig == barrierSignal {
				w.caughtUp <- struct{}{}
				continue
			}
			w.mu.Lock()
			w.last[sig] = time.Now()
			w.mu.Unlock()
		}
	}()
	return w
}

// answer answers a line from ticketing if that is the question of helper.hasHad. A signal counts for one answer.
func (w *witness) answer(line string, parent *parentPipe) {
	var sig syscall.Signal
	if _, err := fmt.Sscanf(line, signalQuestion, &sig); err != nil {
		return
	}
	w.catchUp()
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.last[sig]) > witnessTime {
		parent.report(missed, int(sig))
		return
	}
	w.last[sig] = time.Time{}
	parent.report(witnessed, int(sig))
}

// hasEverHad reports whether this process has got sig at any time. It waits before it says no, because the barrier can
// overtake a signal whose thread was interrupted on a busy machine.
func (w *witness) hasEverHad(sig syscall.Signal) bool {
	isNoted := func() bool {
		w.catchUp()
		w.mu.Lock()
		defer w.mu.Unlock()
		_, noted := w.last[sig]
		return noted
	}
	if isNoted() {
		return true
	}
	<-time.After(witnessWait)
	return isNoted()
}

// forget drops the signals that have been sent to this process so far.
func (w *witness) forget() {
	w.catchUp()
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.last)
}

// catchUp waits until the signals that have been sent to this process so far are noted.
func (w *witness) catchUp() {
	// The runtime merges equal signals, so only one barrier may be on its way.
	w.barrier.Lock()
	defer w.barrier.Unlock()
	syscall.Kill(os.Getpid(), barrierSignal)
	select {
	case <-w.caughtUp:
	case <-time.After(barrierWait):
	}
}
