package network

import (
	"cmp"
	"fmt"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"ticketing.internal/server/node/ports"
)

// epollPoller wraps one epoll instance. Sockets are level-triggered: one read per ready connection and turn is then enough, where
// edge-triggering would need a second read, returning EAGAIN, to be sure that nothing was left.
type epollPoller struct {
	kernel
	epoll  int
	event  int  // an eventfd that wakes the loop
	brisk  bool // the last wait has returned events
	shares bool // it never waits briefly: see ShareProcessors
	events [256]unix.EpollEvent
	ready  [256]ports.Ready
}

func newPoller() (poller, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	event, eventErr := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	p := &epollPoller{epoll: epoll, event: event}
	// Edge-triggered: each Wake is told once, and nobody has to read the counter.
	if err = cmp.Or(err, eventErr, p.control(unix.EPOLL_CTL_ADD, event, unix.EPOLLIN|unix.EPOLLET)); err != nil {
		p.Close()
		return nil, fmt.Errorf("creating an epoll instance: %w", err)
	}
	return p, nil
}

func (p *epollPoller) Close() {
	unix.Close(p.epoll)
	unix.Close(p.event)
}

func (p *epollPoller) Add(fd int, interest ports.Readiness) error {
	if err := p.control(unix.EPOLL_CTL_ADD, fd, uint32(interest)); err != nil {
		return fmt.Errorf("registering a descriptor with epoll: %w", err)
	}
	return nil
}

// Set cannot fail for a descriptor that was added.
func (p *epollPoller) Set(fd int, interest ports.Readiness) {
	p.control(unix.EPOLL_CTL_MOD, fd, uint32(interest))
}

func (p *epollPoller) control(operation, fd int, events uint32) error {
	return unix.EpollCtl(p.epoll, operation, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)})
}

// briefMillis is how long a wait that the runtime is not told of may last. It is shorter than the 10 ms after which the runtime
// would interrupt it. It is longer than the time to the kernel's next tick usually is, because a wait that is to end before that has
// to set the processor's timer, which costs a twelfth of an unpipelined request to a cluster.
const briefMillis = 5

// Wait waits briefly at first if the last turn had events: the next request is then likely to follow soon.
func (p *epollPoller) Wait(millis int) []ports.Ready {
	n := 0
	switch {
	case millis == 0:
		n = p.waitRaw(0)
	case p.brisk && millis > briefMillis:
		n = p.waitRaw(briefMillis)
	}
	if n == 0 && millis > 0 {
		n, _ = unix.EpollWait(p.epoll, p.events[:], millis)
	}
	p.brisk = n > 0 && !p.shares
	ready := p.ready[:0]
	for i := range p.events[:max(n, 0)] {
		if ev := &p.events[i]; int(ev.Fd) != p.event {
			ready = append(ready, ports.Ready{Fd: int(ev.Fd), Is: ports.Readiness(ev.Events)})
		}
	}
	return ready
}

func (p *epollPoller) shareProcessor() { p.shares = true }

func (p *epollPoller) waitRaw(millis int) int {
	n, _, _ := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.epoll), uintptr(unsafe.Pointer(&p.events[0])), uintptr(len(p.events)), uintptr(millis), 0, 0)
	return max(int(n), 0)
}

// Wake ends a wait of another thread, or the next.
func (p *epollPoller) Wake() {
	one := [8]byte{1}
	unix.Write(p.event, one[:])
}
