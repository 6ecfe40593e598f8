package engine

// A timer is judged only after all input that had arrived before its deadline has been read, because that input may be
// a release that came in time (docs/reference/semantics.md, promise 12). So each loop knows up to which moment it has
// read its sockets, and timers go by that moment instead of the clock. The reason for a delay does not matter: the
// process may have been paused, it may run in short slices, or many clients may have spoken at once.

const (
	// largeRead is the number of bytes from which a read may have left more in its socket. It is well below readSize,
	// because TLS takes a part of the buffer.
	largeRead = readSize / 4
	// mostLargeReads is how many large reads a sweep waits for, so that a client that never stops sending cannot hold
	// the timers back. They take up to 4 MiB, which is about what the kernel buffers for one connection.
	mostLargeReads = 64
)

// sweep is one pass of a loop over its input. It usually takes one turn.
type sweep struct {
	began      int64 // began is the mono ns before the first wait for sockets.
	sockets    int   // sockets counts the ready sockets of all its turns.
	largeReads int   // largeReads counts the large reads of all its turns.
	hasMore    bool  // hasMore says that the present turn has made a large read.
}

// noteRead counts a read of n bytes.
func (s *sweep) noteRead(n int) {
	if n >= largeRead {
		s.largeReads++
		s.hasMore = true
	}
}

// endReading ends the sweep if it is complete. It is called in the last batch of a turn that had so many ready sockets.
// A crowd that never pauses does not prolong a sweep, because epoll reports the ready sockets in rotation.
func (l *Loop) endReading(ready int) {
	s := &l.sweep
	s.sockets += ready
	hasAllSockets := ready < crowdedTurn || s.sockets >= len(l.conns)
	hasAllBytes := !s.hasMore || s.largeReads >= mostLargeReads
	s.hasMore = false
	if hasAllSockets && hasAllBytes {
		l.readUpTo = s.began
		*s = sweep{}
	}
}

// readUpTo returns the mono ns before which all loops have read their input. Called inside a batch.
func (e *Engine) readUpTo() int64 {
	upTo := int64(Never)
	for _, l := range e.loops {
		upTo = min(upTo, l.readUpTo)
	}
	return upTo
}

// planTimers returns when the present loop must come round for the manager's timers. If they wait only for other
// loops, it wakes those instead, and the last of them judges the timers. Called inside a batch.
func (e *Engine) planTimers() (deadline int64) {
	if e.current == nil || e.current.readUpTo < e.due {
		return e.due
	}
	deadline = e.due
	for _, l := range e.loops {
		if l.readUpTo < e.due {
			e.summon(l)
			deadline = Never
		}
	}
	return deadline
}

// noticeStall holds the timers of locks and of Raft back for stallGrace if the loop has come round very late. A virtual
// machine that was paused receives its packets only then. A loop comes round at the end of the grace. If it stalls
// again before that, there is no new grace, or a process that runs in shorter slices would never come to its timers.
// Called inside a batch.
func (l *Loop) noticeStall(now int64) {
	if l.planned == 0 {
		return
	}
	late := now - l.planned
	if late > lateGap {
		l.Engine.noteLate(late)
	}
	if late > StallGap && l.leftAt >= l.Engine.holdTick {
		l.Engine.holdTick = now + stallGrace
	}
}
