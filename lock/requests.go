package lock

import "ticketing.internal/wire"

// This file has the two ways in which an acquire or a release enters the manager. A node that serves passes the frames
// of v1 to TakeFrames, and all other requests to Acquire and Release. So a rule in this file would miss some clients.
// Put it into checkAcquire (acquire.go) or release (release.go), which both ways reach.

// Acquire takes up an acquire that was read at now. Every outcome goes to Sink.Reply, possibly before it returns.
func (m *Manager) Acquire(now Time, s Session, r *wire.Request) {
	m.acquire(now, s, r, m.table.hash(r.Key))
}

// Release takes up a release that was read at now, or a withdrawal if its token is 0.
func (m *Manager) Release(now Time, s Session, r *wire.Request) {
	m.release(now, s, r, m.table.hash(r.Key))
}

// TakeFrames takes up the acquires and releases of v1 at the start of frames, in order, as Acquire and Release do. It
// returns how many bytes they were. It stops before a frame that is of another kind, malformed or not whole.
func (m *Manager) TakeFrames(now Time, s Session, frames []byte) (taken int) {
	for {
		count, size := m.lookAhead(frames[taken:])
		for i := range count {
			if r := &m.ahead.requests[i]; r.Op != wire.OpRelease {
				m.acquire(now, s, r, m.ahead.hashes[i])
			} else {
				m.release(now, s, r, m.ahead.hashes[i])
			}
		}
		taken += size
		if count < prefetchFrames {
			return taken
		}
	}
}
