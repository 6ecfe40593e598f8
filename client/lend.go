package client

import (
	"errors"
	"net"
	"os"
	"time"
)

// A caller whose request is the only one in flight can read the reply itself. If the reader goroutine woke it instead, each
// reply would cost a switch of goroutines and, worse, the waking of a processor by the runtime. So after a batch that leaves a
// session with nothing in flight, its reader lends the reading to whoever sends next. It takes the reading back when nobody
// has borrowed it for a while, or when the borrower's reply does not come at once.
//
// With the direct writes that it needs, this gives a lone caller about 1.4 times the rate. Many callers gain nothing.

const (
	// loanTime is how long a borrower may wait for its reply. Meanwhile it does not look at its ctx.
	loanTime = 250 * time.Microsecond
	// lendTime is how long the reading stays lent without being borrowed (at most twice that) before the reader reads again
	// itself. Until then nothing is read, so that what the server sends unasked, and the end of the connection, are noticed
	// that much later.
	lendTime = time.Millisecond
)

// lendable is the connection from which a session reads, below its buffer and TLS. It belongs to whoever reads.
type lendable struct {
	net.Conn
	borrowed   bool
	directRead func([]byte) (int, error)
}

// Read is cheaper for a borrower: see readSocket.
func (l *lendable) Read(p []byte) (int, error) {
	if l.borrowed {
		return l.directRead(p)
	}
	return l.Conn.Read(p)
}

// idle reports whether nothing is in flight and everything that was read is consumed. b.mu is held, and s.in is ours.
func (s *session) idle() bool {
	return s.reason == nil && len(s.calls)+s.releasing == 0 && s.in.Buffered() == 0 && !s.crowded()
}

// lend lends the reading of an idle session, and returns when it has come back. Only the reader goroutine calls it.
func (s *session) lend() error {
	b := s.b
	b.mu.Lock()
	lent := s.back != nil && s.idle()
	if lent {
		s.offered, s.loaned = true, false
	}
	b.unlock()
	if !lent {
		return nil
	}
	defer s.raw.SetReadDeadline(time.Time{}) // a borrower had set one
	s.lent.Reset(lendTime)
	defer s.lent.Stop()
	for {
		select {
		case err := <-s.back:
			return err
		case <-s.lent.C:
		}
		b.mu.Lock()
		if s.offered && !s.loaned {
			s.offered = false
			b.unlock()
			return nil
		}
		s.loaned = false
		b.unlock()
		s.lent.Reset(lendTime)
	}
}

// endOffer gives the reading back to the reader, if it is lent and not borrowed. No caller would read the replies to
// what the writer goroutine writes. b.mu is held.
func (s *session) endOffer() {
	if s.offered {
		s.offered = false
		s.back <- nil
	}
}

// readFor reads in the reader's place until w is woken, for loanTime at most.
func (s *session) readFor(w *waiter) {
	s.raw.SetReadDeadline(s.b.sys.clock.Wall().Add(loanTime))
	s.source.borrowed = true
	var err error
	for err == nil && len(w.wake) == 0 {
		err = s.readReplies()
	}
	s.source.borrowed = false
	s.b.mu.Lock()
	staysLent := err == nil && s.idle()
	s.offered = staysLent
	s.b.unlock()
	if staysLent {
		return
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	s.back <- err
}
