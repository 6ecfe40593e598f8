package clock

import (
	"sync"
	"sync/atomic"
	"time"
)

// quickSpan is how far Go's clocks may move before a quickClock reads its exact clock again. It is also the most by
// which a quickClock lags behind that, and far less than the margin of a Deadline.
const quickSpan = time.Millisecond

// quickClock follows an exact clock whose every reading is a system call, and makes few such calls.
//
// The exact clock is Go's monotonic clock plus an offset, which only a suspension changes. Go reads its monotonic
// clock and the wall clock without a system call. A suspension moves the wall clock. So while neither of the two has
// moved by more than quickSpan, the offset is still right. The wall clock only says when to look: a step of it costs
// one exact reading, and changes no result.
type quickClock struct {
	Clock                                    // This is the exact clock.
	read  func() (awake, wall time.Duration) // read returns Go's monotonic clock and the wall clock.

	mu          sync.Mutex   // mu is held to write the fields below.
	offset      atomic.Int64 // offset is never too large and only grows, so Now is never ahead and never goes back.
	awake, wall atomic.Int64 // These were read just before the last exact reading.
}

func newQuickClock(exact Clock, read func() (awake, wall time.Duration)) *quickClock {
	c := &quickClock{Clock: exact, read: read}
	c.offset.Store(int64(-Never))
	c.adjust()
	return c
}

// goClocks returns a function that reads Go's monotonic clock and the wall clock.
func goClocks() func() (awake, wall time.Duration) {
	start := time.Now()
	return func() (awake, wall time.Duration) {
		now := time.Now()
		return now.Sub(start), time.Duration(now.UnixNano())
	}
}

// Now is the time of the exact clock, or up to quickSpan less.
func (c *quickClock) Now() time.Duration {
	awake, wall := c.read()
	if awake-time.Duration(c.awake.Load()) > quickSpan || (wall-time.Duration(c.wall.Load())).Abs() > quickSpan {
		return c.adjust()
	}
	return awake + time.Duration(c.offset.Load())
}

// NewAlarm returns an alarm of the exact clock. When it rings, Now has reached the time that it was set to.
func (c *quickClock) NewAlarm(ring func()) Alarm {
	return c.Clock.NewAlarm(func() {
		c.adjust()
		ring()
	})
}

// adjust reads the exact clock, and returns the time. If the goroutine is delayed in between, the offset comes out too
// small by that delay. But the delay also counts against quickSpan, so a long one makes the next Now adjust again.
func (c *quickClock) adjust() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, wall := c.read()
	exact := c.Clock.Now()
	after, _ := c.read()
	offset := max(time.Duration(c.offset.Load()), exact-after)
	c.offset.Store(int64(offset))
	c.awake.Store(int64(before))
	c.wall.Store(int64(wall))
	return after + offset
}
