package clock

import (
	"testing"
	"time"
)

// The alarm of this system, in real time.
func TestSystemAlarm(t *testing.T) {
	clock := System()
	rings := make(chan time.Duration, 10)
	a := clock.NewAlarm(func() { rings <- clock.Now() })
	for _, in := range []time.Duration{20 * time.Millisecond, 0, -time.Second, time.Millisecond} {
		at := clock.Now() + in
		a.Set(at)
		if rang := <-rings; rang < at {
			t.Errorf("rang %v early", at-rang)
		}
	}
	a.Set(clock.Now() + time.Hour)
	a.Stop()
	if len(rings) != 0 {
		t.Error("rang after Stop")
	}
}

// setAlarm only remembers its time.
type setAlarm struct{ at time.Duration }

func (a *setAlarm) Set(at time.Duration) { a.at = at }
func (a *setAlarm) Stop()                {}

func TestScheduleSweepsOnlyWhenASweepIsDue(t *testing.T) {
	m, alarm := &machine{}, &setAlarm{}
	s := &Schedule{clock: m, alarm: alarm, wakeAt: Never, sweepAt: Never}
	start := m.Now()
	s.SweepBy(start + 3*time.Second)
	s.WakeBy(start + time.Second)
	s.SweepBy(start + 4*time.Second)
	for _, want := range []struct {
		at, late time.Duration
		sweep    bool
	}{
		{time.Second, 0, false},
		{3 * time.Second, time.Minute, true},
		{3*time.Second + time.Minute + SweepInterval, 0, true},
	} {
		if alarm.at != start+want.at {
			t.Fatalf("the alarm is set to %v, want %v", alarm.at-start, want.at)
		}
		m.awake = want.at + want.late
		if sweep, late := s.Rang(m.Now()); sweep != want.sweep || late != want.late {
			t.Errorf("at %v: sweep %v, late by %v", want.at, sweep, late)
		}
	}
}
