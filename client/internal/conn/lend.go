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
//
// A borrower cannot look at its context while it reads. A deadline on the socket would end the read in time, but
// setting one wakes a thread of the runtime. So the reader interrupts a loan that has lasted too long, and a
// cancellation is noticed within about loanTime + lendTime after the request was sent.

const (
	// loanTime is how long a borrower may wait for its reply. The reader checks that once in each lendTime.
	loanTime = 250 * time.Microsecond
	// lendTime is how long the reading stays lent without being borrowed (at most twice that) before the reader reads
	// again itself. Until then nothing is read, so what the server sends unasked, and the end of the connection, are
	// noticed that much later.
	lendTime = time.Millisecond
)

// loans is the state of the lending. The mutex guards it.
type loans struct {
	offered  bool // Nobody reads, and a caller may borrow the reading.
	borrowed bool
	began    time.Duration // The last loan began at this time.
	used     bool          // A loan has begun since the reader last looked.
}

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
	c.loans = loans{offered: lent}
	c.mu.Unlock()
	if !lent {
		return nil
	}
	defer c.stream.raw.SetReadDeadline(time.Time{}) // It may have ended the last loan.
	c.lent.Reset(lendTime)
	defer c.lent.Stop()
	for {
		select {
		case err := <-c.back:
			return err
		case <-c.lent.C:
			if !c.keepLending() {
				return nil
			}
			c.lent.Reset(lendTime)
		}
	}
}

// keepLending interrupts a loan that has lasted too long, and takes back a reading that nobody has borrowed since the
// last call. It reports whether the reading is still lent. It takes the mutex.
func (c *Conn) keepLending() bool {
	now := c.clock.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &c.loans
	if l.offered && !l.used {
		*l = loans{}
		return false
	}
	if l.borrowed && now-l.began >= loanTime {
		c.stream.raw.SetReadDeadline(c.clock.Wall()) // The borrower's read fails, and it gives the reading back.
	}
	l.used = false
	return true
}

// borrow begins a loan if the reading is offered, and reports whether it is.
func (c *Conn) borrow() bool {
	if !c.loans.offered {
		return false
	}
	c.loans = loans{borrowed: true, began: c.wrote, used: true}
	return true
}

// endOffer gives the reading back to the reader, if it is lent and not borrowed. No caller would read the replies to
// what the writer goroutine writes.
func (c *Conn) endOffer() {
	if c.loans.offered {
		c.loans.offered = false
		c.back <- nil
	}
}

// readFor reads in the reader's place until w is woken, or the loan ends. It takes the mutex.
func (c *Conn) readFor(w *waiting.Waiter) {
	c.stream.source.borrowed = true
	var err error
	for err == nil && !w.Woken() {
		err = c.readReplies()
	}
	c.stream.source.borrowed = false
	c.mu.Lock()
	staysLent := err == nil && c.idle()
	c.loans.offered, c.loans.borrowed = staysLent, false
	c.mu.Unlock()
	if staysLent {
		return
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	c.back <- err
}
