package clock

import (
	"testing"
	"time"
)

// machine has the three clocks of a Linux machine. It counts the readings of the exact one, which Now returns.
type machine struct {
	awake, suspended, stepped time.Duration

	readings int
	during   func() // during runs once, after the next exact reading.
	ring     func()
}

func (m *machine) exact() time.Duration { return time.Hour + m.awake + m.suspended }

func (m *machine) goClocks() (awake, wall time.Duration) {
	return m.awake, 50*365*24*time.Hour + m.awake + m.suspended + m.stepped
}

func (m *machine) Now() time.Duration {
	now := m.exact()
	m.readings++
	if during := m.during; during != nil {
		m.during = nil
		during()
	}
	return now
}

func (m *machine) Wall() time.Time { return time.Time{} }

func (m *machine) NewAlarm(ring func()) Alarm {
	m.ring = ring
	return nil
}

func TestQuickClockFollowsTheExactOne(t *testing.T) {
	for name, event := range map[string]func(*machine, *quickClock){
		"time passes":         func(m *machine, _ *quickClock) { m.awake += time.Minute },
		"a suspension":        func(m *machine, _ *quickClock) { m.suspended += time.Minute },
		"a short suspension":  func(m *machine, _ *quickClock) { m.suspended += quickSpan + 1 },
		"the wall steps on":   func(m *machine, _ *quickClock) { m.stepped += time.Hour },
		"the wall steps back": func(m *machine, _ *quickClock) { m.stepped -= time.Hour },
		"a suspension, and a larger step back": func(m *machine, _ *quickClock) {
			m.suspended += time.Minute
			m.stepped -= time.Hour
		},
		"a suspension, and a step that hides it": func(m *machine, _ *quickClock) {
			m.suspended += time.Minute
			m.awake += 2 * quickSpan
			m.stepped -= time.Minute + 2*quickSpan
		},
		"a suspension during a reading": func(m *machine, c *quickClock) {
			m.during = func() { m.suspended += time.Minute }
			c.adjust()
		},
		"a suspension, and a delay during the next reading": func(m *machine, c *quickClock) {
			m.suspended += time.Minute
			m.during = func() { m.awake += time.Second }
			c.Now()
		},
		"the alarm rings after a suspension that no other clock shows": func(m *machine, c *quickClock) {
			c.NewAlarm(func() {})
			m.suspended += time.Minute
			m.stepped -= time.Minute
			m.ring()
		},
	} {
		m := &machine{}
		c := newQuickClock(m, m.goClocks)
		event(m, c)
		if lag := m.exact() - c.Now(); lag != 0 {
			t.Errorf("%s: the clock lags by %v", name, lag)
		}
	}
}

func TestQuickClockNeverGoesBack(t *testing.T) {
	m := &machine{}
	c := newQuickClock(m, m.goClocks)
	m.during = func() { m.awake += quickSpan / 2 }
	c.adjust()
	if lag := m.exact() - c.Now(); lag != 0 {
		t.Errorf("after a delayed reading the clock lags by %v", lag)
	}
}

func TestQuickClockSeldomReadsTheExactOne(t *testing.T) {
	m := &machine{}
	c := newQuickClock(m, m.goClocks)
	for range 10000 {
		m.awake += quickSpan / 1000
		c.Now()
	}
	if m.readings > 11 {
		t.Errorf("%d exact readings in %v", m.readings, m.awake)
	}
}
