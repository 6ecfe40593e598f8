// Package clock is the time of the Go client. A time is a duration since an arbitrary moment, on a clock that also runs
// while the machine is suspended, because a lease on the server runs on meanwhile. No other part of the client reads
// the time.
package clock

import (
	"math"
	"runtime"
	"time"
)

// Never is a time that does not come.
const Never time.Duration = math.MaxInt64

// Clock tells the time. Tests replace it.
type Clock interface {
	Now() time.Duration
	// Wall is for people. It may be stepped, so nothing is decided by it.
	Wall() time.Time
	// NewAlarm returns an alarm that calls ring from a goroutine of its own.
	NewAlarm(ring func()) Alarm
}

// Alarm rings at a time on its clock, or a little later, and at once after a suspension. It may also ring early, and
// must then be set again.
type Alarm interface {
	Set(at time.Duration) // It must not be called after Stop.
	Stop()
}

// WallTime converts a moment on c to the time of day.
func WallTime(c Clock, moment time.Duration) time.Time { return c.Wall().Add(moment - c.Now()) }

// systemClock is the clock of the machine. Now and NewAlarm are in a file for each system.
type systemClock struct {
	start time.Time // start serves systems that offer nothing better than Go's monotonic clock.
}

// System returns the clock of the machine.
func System() Clock {
	exact := systemClock{start: time.Now()}
	// Under testing/synctest a time has no monotonic reading, and Go's clocks stand still while real leases run.
	faked := exact.start == exact.start.Round(0)
	if runtime.GOOS == "linux" && !faked { // Only there a reading is a system call.
		return newQuickClock(exact, goClocks())
	}
	return exact
}

func (c systemClock) Wall() time.Time { return time.Now() }

// Recheck is the longest time for which a timer of Go may be trusted, because it stands still in a suspension.
const Recheck = 250 * time.Millisecond

type recheckAlarm struct {
	clock Clock
	timer *time.Timer
}

// NewRecheckAlarm returns an alarm on a timer of Go. It rings at least once in each Recheck, so that a suspension is
// noticed.
func NewRecheckAlarm(c Clock, ring func()) Alarm {
	return recheckAlarm{c, time.AfterFunc(Recheck, ring)}
}

func (a recheckAlarm) Set(at time.Duration) { a.timer.Reset(min(at-a.clock.Now(), Recheck)) }

func (a recheckAlarm) Stop() { a.timer.Stop() }
