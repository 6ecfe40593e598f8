package clock

import (
	"sync"
	"time"
)

// SweepInterval is the longest time between two sweeps. Whatever falls due sooner must call SweepBy.
const SweepInterval = 5 * time.Second

// Schedule lets all parts of a client share one alarm. A part asks to be woken, or asks for a sweep, in which the
// client looks at every connection and request for what is due. The client's mutex guards the Schedule.
type Schedule struct {
	clock   Clock
	alarm   Alarm
	wakeAt  time.Duration
	sweepAt time.Duration
	stopped bool
}

// NewSchedule returns a Schedule whose alarm calls ring, which must then call Rang.
func NewSchedule(c Clock, ring func()) *Schedule {
	s := &Schedule{clock: c, alarm: c.NewAlarm(ring), wakeAt: Never, sweepAt: Never}
	s.SweepBy(c.Now() + SweepInterval)
	return s
}

// WakeBy makes sure that the alarm rings no later than at.
func (s *Schedule) WakeBy(at time.Duration) {
	if at < s.wakeAt && !s.stopped {
		s.wakeAt = max(at, s.clock.Now())
		s.alarm.Set(at)
	}
}

// SweepBy makes sure that there is a sweep no later than at.
func (s *Schedule) SweepBy(at time.Duration) {
	s.sweepAt = min(s.sweepAt, at)
	s.WakeBy(at)
}

// Rang notes that the alarm has rung. It returns whether a sweep is due, and how late the alarm is. The Schedule
// forgets all calls of WakeBy, and at a sweep those of SweepBy too, so each part must ask again for what remains.
func (s *Schedule) Rang(now time.Duration) (sweep bool, late time.Duration) {
	sweep, late = now >= s.sweepAt, now-s.wakeAt
	if sweep {
		s.sweepAt = now + SweepInterval
	}
	s.wakeAt = Never
	s.WakeBy(s.sweepAt)
	return sweep, late
}

// Stop ends the alarm. The caller must not hold the mutex, because Stop may wait for a call of ring.
func (s *Schedule) Stop(mutex sync.Locker) {
	mutex.Lock()
	s.stopped = true
	mutex.Unlock()
	s.alarm.Stop()
}
