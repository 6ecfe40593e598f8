package clock

import (
	"os"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Now is the time since boot, suspension included. Go's own monotonic clock stands still in a suspension.
func (c systemClock) Now() time.Duration {
	if now, ok := sinceBoot(); ok {
		return now
	}
	return time.Since(c.start)
}

// sinceBoot reads CLOCK_BOOTTIME. ok is false in a sandbox without it.
func sinceBoot() (now time.Duration, ok bool) {
	var ts unix.Timespec
	// A call that cannot block needs none of the bookkeeping of unix.ClockGettime, which costs more than the reading.
	_, _, failed := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0)
	return time.Duration(ts.Nano()), failed == 0
}

// NewAlarm returns one on a timerfd, which rings right after a suspension, or, where none can be had (no descriptor
// left, no such clock), one that looks at the clock.
func (c systemClock) NewAlarm(ring func()) Alarm {
	if _, ok := sinceBoot(); !ok {
		return NewRecheckAlarm(c, ring)
	}
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return NewRecheckAlarm(c, ring)
	}
	// NewFile hands a descriptor that does not block to the runtime's poller: the goroutine that reads needs no thread.
	a := &timerfd{fd: fd, file: os.NewFile(uintptr(fd), "timerfd")}
	a.running.Go(func() {
		var expirations [8]byte
		for {
			if _, err := a.file.Read(expirations[:]); err != nil {
				return
			}
			ring()
		}
	})
	return a
}

// timerfd is an alarm on CLOCK_BOOTTIME.
type timerfd struct {
	fd      int
	file    *os.File // of fd
	running sync.WaitGroup
}

func (a *timerfd) Set(at time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(max(at, 1)))} // 0 would disarm it
	// It fails for a bad descriptor or a bad time alone, and neither can be.
	_ = unix.TimerfdSettime(a.fd, unix.TFD_TIMER_ABSTIME, &spec, nil)
}

func (a *timerfd) Stop() {
	a.file.Close()
	a.running.Wait()
}
