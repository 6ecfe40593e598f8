package client

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"time"

	"ticketing.internal/wire"
)

const (
	// maxBatch is the size, in bytes, from which a batch is written before more is encoded: what is not encoded is not sent,
	// and can go elsewhere if the connection ends.
	maxBatch = 64 << 10
	// maxDirect is the number of requests in flight up to which a caller writes its request itself. With more, a write for each
	// request costs more than the switch to the writer goroutine, which writes all that has gathered.
	maxDirect = 2
	// stuckAfter is how long a write may block before other connections are preferred.
	stuckAfter = 50 * time.Millisecond
)

// directWrite writes what the socket takes without blocking; n may be short, without an error.
type directWrite func(p []byte) (n int, err error)

// flushSoon makes the writer goroutine write what is queued with s, if there is an s. b.mu is held.
func (s *session) flushSoon() {
	if s != nil && !s.writing && s.reason == nil {
		s.writing = true
		s.wake <- struct{}{}
	}
}

// claim gives the caller the turn to write what is queued, unless somebody else writes or should: then it returns nil. The caller must
// take the turn once it has left b.mu. now is no later than the write. b.mu is held.
func (s *session) claim(now time.Duration) (turn *session) {
	if s == nil || s.writing || s.reason != nil {
		return nil
	}
	if s.direct == nil || s.crowded() {
		s.flushSoon()
		return nil
	}
	s.writing = true
	s.writers.Add(1)
	s.encode(now)
	return s
}

// crowded reports whether more requests are likely to follow at once: many are in flight, or many were just answered,
// and their callers are about to ask again. b.mu is held.
func (s *session) crowded() bool {
	return len(s.calls)+s.releasing > maxDirect || s.answered > maxDirect
}

// takeTurn writes what was claimed, if s is a session. If nobody reads, the caller reads its reply itself, for which it waits with w.
func (s *session) takeTurn(w *waiter) {
	if s != nil && s.writeNow() {
		s.readFor(w)
	}
}

// writeNow writes what claim encoded. What the socket does not take, and what was queued meanwhile, is left to the
// writer goroutine. It reports whether the caller has borrowed the reading.
func (s *session) writeNow() (borrowed bool) {
	defer s.writers.Done()
	n, err := s.writeOut(s.direct)
	s.b.mu.Lock()
	defer s.b.unlock()
	if s.wroteOut(n, err) {
		s.wake <- struct{}{}
	}
	if s.offered {
		s.offered, s.loaned, borrowed = false, true, true
	}
	return borrowed
}

// write is the writer goroutine.
func (s *session) write() {
	defer s.writers.Done()
	for {
		select {
		case <-s.wake:
		case <-s.over:
			return
		}
		// A goroutine that is ready to run may be about to queue something: then one write carries all of it.
		runtime.Gosched()
		for s.writeBatch() {
		}
	}
}

// writeBatch writes once, and reports whether there is more.
func (s *session) writeBatch() bool {
	b := s.b
	now := b.sys.clock.Now()
	b.mu.Lock()
	if s.reason != nil {
		b.unlock()
		return false // what is queued goes elsewhere
	}
	if s.written == len(s.out) {
		s.encode(now)
	}
	if len(s.out) == 0 { // what was queued was withdrawn meanwhile
		s.writing = false
		b.unlock()
		return false
	}
	s.writeBegan = now
	s.endOffer()
	b.unlock()
	n, err := s.writeOut(s.raw.Write)
	b.mu.Lock()
	defer b.unlock()
	s.writeBegan = 0
	return s.wroteOut(n, err)
}

// writeOut calls write once, with what is left of out. Over TLS it first encrypts a new batch. b.mu is not held.
func (s *session) writeOut(write func([]byte) (int, error)) (n int, err error) {
	if s.sealer != nil && !s.sealed {
		s.sealed = true
		if s.out, err = s.sealer.seal(s.out); err != nil {
			return 0, err
		}
	}
	return write(s.out[s.written:])
}

// wroteOut notes that n more bytes of out were written, and reports whether there is more to write. After an error
// nobody writes any more: writing stays set. b.mu is held.
func (s *session) wroteOut(n int, err error) (more bool) {
	s.written += n
	if err != nil {
		if s.sealer == nil { // over TLS it is not known which frames the socket was handed
			s.handed = s.encoded - uint64(len(s.out)-s.written)
		}
		s.end(fmt.Errorf("write: %w", err))
		return false
	}
	s.writing = s.written < len(s.out) || len(s.control)+len(s.releaseQueue) > 0 ||
		len(s.acquireQueue) > 0 && !s.awaitsFeatures(s.acquireQueue[0])
	return s.writing
}

// stuck reports whether a write has blocked for long. b.mu is held.
func (s *session) stuck(now time.Duration) bool {
	return s.writeBegan != 0 && now-s.writeBegan > stuckAfter
}

// encode turns what is queued into out, whose content has been written: first what frees keys and queues. now is no later
// than the write that follows. b.mu is held.
func (s *session) encode(now time.Duration) {
	out := append(s.out[:0], s.control...)
	s.control = s.control[:0]

	n := 0
	for ; n < len(s.releaseQueue) && len(out) < maxBatch; n++ {
		r := s.releaseQueue[n]
		if r.session != s || !r.queued {
			continue // moved or settled meanwhile
		}
		r.queued, r.pos, r.retryAt = false, s.encoded+uint64(len(out)), now+releaseRetry
		out = s.appendRequest(out, wire.Request{Op: wire.OpRelease, Owner: r.owner, Token: r.token}, r.key)
	}
	s.releaseQueue = slices.Delete(s.releaseQueue, 0, n)

	// The server keeps the order of acquires whose ages do not rise. So one reading serves until the queue is empty.
	agedAt := cmp.Or(s.agedAt, now)
	for n = 0; n < len(s.acquireQueue) && len(out) < maxBatch && !s.awaitsFeatures(s.acquireQueue[n]); n++ {
		c := s.acquireQueue[n]
		if c.abandoned {
			delete(s.calls, c.owner)
			s.b.recycle(c)
			continue
		}
		wait := c.waitLeft(now)
		c.queued, c.pos = false, s.encoded+uint64(len(out))
		c.sentAt, c.replyBy = now, now+wait+replyPatience
		out = s.appendRequest(out, wire.Request{
			Op: wire.OpAcquire, Owner: c.owner, Wait: millis(wait), Lease: millis(c.lease), Age: s.ageOf(c, agedAt),
		}, c.key)
	}
	s.acquireQueue = slices.Delete(s.acquireQueue, 0, n)
	s.agedAt = 0
	if n > 0 && len(s.acquireQueue) > 0 && len(out) >= maxBatch {
		s.agedAt = agedAt
	}

	s.out, s.written = out, 0
	s.sealed = false
	s.encoded += uint64(len(out))
	s.handed = s.encoded // until a failed write says otherwise
	s.wrote = now
}

func (s *session) appendRequest(dst []byte, r wire.Request, key string) []byte {
	s.key = append(s.key[:0], key...)
	r.Key = s.key
	return wire.AppendRequest(dst, &r)
}

// withdraw tells the server that nobody waits for an acquire that was sent. b.mu is held.
func (s *session) withdraw(c *call, now time.Duration) {
	c.recallAt = now + withdrawalPatience
	s.b.sweepBy(c.recallAt)
	s.control = s.appendRequest(s.control, wire.Request{Op: wire.OpRelease, Owner: c.owner}, c.key)
	s.flushSoon()
}

// ping asks for a sign of life. b.mu is held.
func (s *session) ping(now time.Duration) {
	s.pinged = now
	s.control = wire.AppendRequest(s.control, &wire.Request{Op: wire.OpPing})
	s.flushSoon()
}
