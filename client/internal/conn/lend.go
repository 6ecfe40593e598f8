package conn

import (
	"errors"
	"net"
	"os"
	"time"

	"ticketing.internal/client/internal/waiting"
)

// A caller whose request is the only one in flight can read the reply itself. If the reader goroutine woke it instead,
// each reply would cost a switch of goroutines and, worse, the waking of a processor by the runtime. So after a batch
// that leaves nothing in flight, the reader lends the reading to whoever sends next. It takes the reading back when
// nobody has borrowed it for a while, or when the borrower's reply does not come at once.
//
// With the direct writes that it needs, this gives a lone caller about 1.4 times the rate. Many callers gain nothing.

const (
	// loanTime is how long a borrower may wait for its reply. Meanwhile it does not look at its ctx.
	loanTime = 250 * time.Microsecond
	// lendTime is how long the reading stays lent without being borrowed (at most twice that) before the reader reads
	// again itself. Until then nothing is read, so what the server sends unasked, and the end of the connection, are
	// noticed that much later.
	lendTime = time.Millisecond
)

// lendable is the connection from which a Conn reads, below its buffer and TLS. It belongs to whoever reads.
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

// idle reports whether nothing is in flight and everything that was read is consumed. The caller must be the one
// who reads.
func (c *Conn) idle() bool {
	acquires, releases := c.handler.InFlight()
	return c.reason == nil && acquires+releases == 0 && c.stream.In.Buffered() == 0 && !c.crowded()
}

// lend lends the reading of an idle connection, and returns when it has come back. It takes the mutex.
func (c *Conn) lend() error {
	c.mu.Lock()
	lent := c.back != nil && c.idle()
	if lent {
		c.offered, c.loaned = true, false
	}
	c.mu.Unlock()
	if !lent {
		return nil
	}
	defer c.stream.raw.SetReadDeadline(time.Time{}) // a borrower had set one
	c.lent.Reset(lendTime)
	defer c.lent.Stop()
	for {
		select {
		case err := <-c.back:
			return err
		case <-c.lent.C:
		}
		c.mu.Lock()
		if c.offered && !c.loaned {
			c.offered = false
			c.mu.Unlock()
			return nil
		}
		c.loaned = false
		c.mu.Unlock()
		c.lent.Reset(lendTime)
	}
}

// endOffer gives the reading back to the reader, if it is lent and not borrowed. No caller would read the replies to
// what the writer goroutine writes.
func (c *Conn) endOffer() {
	if c.offered {
		c.offered = false
		c.back <- nil
	}
}

// readFor reads in the reader's place until w is woken, for loanTime at most. It takes the mutex.
func (c *Conn) readFor(w *waiting.Waiter) {
	c.stream.raw.SetReadDeadline(c.clock.Wall().Add(loanTime))
	c.stream.source.borrowed = true
	var err error
	for err == nil && !w.Woken() {
		err = c.readReplies()
	}
	c.stream.source.borrowed = false
	c.mu.Lock()
	staysLent := err == nil && c.idle()
	c.offered = staysLent
	c.mu.Unlock()
	if staysLent {
		return
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	c.back <- err
}
