// Package turns bounds how many TLS handshakes of a port compute at once.
//
// Anybody can begin a handshake, and each costs a key exchange and a signature. The Go scheduler has no priorities. So
// without a bound, the event loop that drives Raft waits behind a thousand handshakes, which causes an election.
//
// A handshake computes between its reads and writes. It therefore gives up its turn before each of them, and waits for
// a new turn afterwards. That covers every costly step, such as a second ClientHello or the check of a certificate, and
// a slow or silent client never holds a turn.
package turns

import (
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync"
)

// Queue hands out a fixed number of turns. It serves the waiting addresses in rotation, so a flood from one address
// delays each step of another address by one turn. It is safe for concurrent use.
type Queue struct {
	mu        sync.Mutex             // guards the fields below, and the state of each Conn
	free      int                    // turns that nobody holds
	waiting   map[netip.Addr][]*Conn // for each address, in the order in which they asked
	addresses []netip.Addr           // the keys of waiting, in the order in which they are served
}

// Conn is a connection whose Read and Write return only when its handshake has a turn, or when it is closed.
type Conn struct {
	net.Conn
	queue *Queue
	from  netip.Addr

	// Guarded by queue.mu.
	waits    bool      // it is in the queue
	holds    bool      // it has a turn
	finished bool      // it takes no further turn
	closed   bool      // Close was called
	left     sync.Cond // is signalled when it leaves the queue
}

// NewQueue returns a queue that lets so many handshakes compute at once.
func NewQueue(turns int) *Queue {
	return &Queue{free: turns, waiting: map[netip.Addr][]*Conn{}}
}

// Wrap returns the connection over which the handshake of nc must be made. Finish must follow.
func (q *Queue) Wrap(nc net.Conn, from netip.Addr) *Conn {
	return &Conn{Conn: nc, queue: q, from: from, left: sync.Cond{L: &q.mu}}
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) { return c.withoutTurn(c.Conn.Read, b) }

// Write implements net.Conn. It waits for a turn too, because the next message may already be in the caller's buffer.
func (c *Conn) Write(b []byte) (int, error) { return c.withoutTurn(c.Conn.Write, b) }

// Close takes the connection out of the queue, and closes it. It does not wait for a turn. If the handshake is
// computing, it keeps its turn until that step is over.
func (c *Conn) Close() error {
	c.queue.mu.Lock()
	c.closed = true
	if c.waits {
		c.queue.remove(c)
	}
	c.queue.mu.Unlock()
	return c.Conn.Close()
}

// Finish says that the handshake has succeeded or failed. From then on, the connection needs no turns.
func (c *Conn) Finish() {
	c.queue.mu.Lock()
	c.finished = true
	c.queue.mu.Unlock()
	c.endTurn()
}

// withoutTurn makes a call that may wait for the other side.
func (c *Conn) withoutTurn(call func([]byte) (int, error), b []byte) (int, error) {
	c.endTurn()
	n, err := call(b)
	if n > 0 && !c.awaitTurn() {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *Conn) endTurn() {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if c.holds {
		c.holds = false
		q.free++
		q.serve()
	}
}

// awaitTurn reports whether the connection may go on, which it may unless it was closed.
func (c *Conn) awaitTurn() bool {
	q := c.queue
	q.mu.Lock()
	if !c.closed && !c.finished && !c.waits && !c.holds {
		q.add(c)
		q.serve()
	}
	waited := c.waits
	for c.waits {
		c.left.Wait()
	}
	open := !c.closed
	q.mu.Unlock()
	if waited {
		// A goroutine inherits the time slice of the one that wakes it. Without this call, a chain of handshakes would
		// keep the processor from the goroutines that are waiting for one.
		runtime.Gosched()
	}
	return open
}

// serve gives a free turn to the first address, which then goes to the back.
func (q *Queue) serve() {
	if q.free == 0 || len(q.addresses) == 0 {
		return
	}
	from := q.addresses[0]
	q.addresses = append(q.addresses[1:], from)
	c := q.waiting[from][0]
	q.free--
	c.holds = true
	q.remove(c)
}

func (q *Queue) add(c *Conn) {
	if len(q.waiting[c.from]) == 0 {
		q.addresses = append(q.addresses, c.from)
	}
	q.waiting[c.from] = append(q.waiting[c.from], c)
	c.waits = true
}

func (q *Queue) remove(c *Conn) {
	q.waiting[c.from] = slices.DeleteFunc(q.waiting[c.from], func(other *Conn) bool { return other == c })
	if len(q.waiting[c.from]) == 0 {
		delete(q.waiting, c.from)
		q.addresses = slices.DeleteFunc(q.addresses, func(other netip.Addr) bool { return other == c.from })
	}
	c.waits = false
	c.left.Broadcast()
}
