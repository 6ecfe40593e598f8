package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// Now is a time that runs on while the machine sleeps, as CLOCK_MONOTONIC does here.
func (c systemClock) Now() time.Duration {
	var ts unix.Timespec
	unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts) // cannot fail
	return time.Duration(ts.Nano())
}

// NewAlarm returns an alarm that looks at the clock: timers stand still in sleep.
func (c systemClock) NewAlarm(ring func()) Alarm { return NewRecheckAlarm(c, ring) }
