package pipe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/cli"
)

// answers are lines on their way to the program. If the program does not read them, only the reader of requests waits.
type answers struct {
	mu      sync.Mutex
	changed sync.Cond
	unsent  []byte
	closed  bool
}

func (a *answers) add(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unsent = append(fmt.Appendf(a.unsent, format, args...), '\n')
	a.changed.Broadcast()
}

// wait waits until few enough answers are unsent.
func (a *answers) wait() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.unsent) > maxPipedUnread {
		a.changed.Wait()
	}
}

// close ends writeTo once everything is written.
func (a *answers) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	a.changed.Broadcast()
}

// writeTo writes answers until close, or until that fails.
func (a *answers) writeTo(w io.Writer) error {
	var batch []byte
	for {
		a.mu.Lock()
		for len(a.unsent) == 0 && !a.closed {
			a.changed.Wait()
		}
		batch, a.unsent = a.unsent, batch[:0]
		a.changed.Broadcast()
		a.mu.Unlock()
		if len(batch) == 0 {
			return nil
		}
		if _, err := w.Write(batch); err != nil {
			return err
		}
	}
}

// refusal is the answer to an acquire or a lead that failed.
func refusal(err error) string {
	var timeout *client.TimeoutError
	var unknown *client.IndeterminateError
	var busy *client.BusyError
	var advised interface{ WithoutAdvice() error }
	switch {
	case errors.As(err, &advised): // Each library adds the advice for its own language.
		return "invalid " + oneLine(advised.WithoutAdvice())
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.As(err, &unknown):
		return "unknown " + formatSeconds(max(0, time.Until(unknown.Until))+time.Millisecond)
	case errors.As(err, &timeout):
		return "timeout " + formatSeconds(timeout.HolderLeft)
	case errors.Is(err, client.ErrInvalid):
		return "invalid " + oneLine(err)
	case errors.As(err, &busy) && busy.Cause == nil:
		return "busy " + oneLine(busy.Code)
	case errors.As(err, &busy):
		return "busy " + oneLine(busy.Cause)
	}
	return "busy " + oneLine(err)
}

// releaseAnswer is the answer to a release that ended with err.
func releaseAnswer(err error) string {
	switch {
	case err == nil:
		return "released"
	case cli.IsAny(err, client.ErrNotHeld, client.ErrLeadLost):
		return "not-held"
	}
	return "unconfirmed"
}

// secondsUntil is the time from read, on cli.SuspendClock, until the deadline.
func secondsUntil(read time.Duration, deadline func() time.Time) string {
	// The clock is read first: a pause between the two makes the lease shorter for the program, never longer.
	passed := cli.SuspendClock() - read
	return formatSeconds(max(0, passed+time.Until(deadline())))
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// formatSeconds rounds down to milliseconds.
func formatSeconds(d time.Duration) string {
	return fmt.Sprintf("%d.%03d", d/time.Second, d%time.Second/time.Millisecond)
}
