// Package conn is one connection of the Go client to a node: it writes requests in batches, reads replies, and notices
// when the node has fallen silent. What the requests and replies mean is up to its Handler.
//
// With many requests in flight, the goroutine that calls Write sends all that has gathered, and the one that calls
// Read takes the replies. A lone caller writes its request and reads its reply itself, which saves two switches of
// goroutines: see Claim.
package conn

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/waiting"
	"ticketing.internal/wire"
)

const (
	pingAfter  = 5 * time.Second  // A ping is sent after this long without a write, or without a read.
	deadAfter  = 15 * time.Second // A connection is dead after this long without a read.
	afterStall = time.Second      // After this process stood still, a node has this long to show a sign of life.
)

// Handler has the requests of a Conn, and takes their replies. The Conn calls it under the mutex.
type Handler interface {
	// HasQueued reports whether AppendQueued has something to append.
	HasQueued() bool
	// AppendQueued appends requests to out, until that has MaxBatch bytes. start is the position of out in the stream,
	// and now is no later than the write.
	AppendQueued(out []byte, start uint64, now time.Duration) []byte
	// InFlight counts the requests that are queued or have no answer yet.
	InFlight() (acquires, releases int)
	// HandleReply takes one reply, which is valid during the call. An error ends the connection.
	HandleReply(reply *wire.Reply, now time.Duration) error
}

// Options say how a Conn may use its socket.
type Options struct {
	// Direct returns the way for callers to write to a socket themselves. It is nil, or returns nil, if there is none.
	Direct func(net.Conn) DirectWrite
	// Lend lets a caller that has written its request read the reply too.
	Lend bool
}

// Conn is a connection to a node that has proved itself.
type Conn struct {
	// Immutable after New.
	stream  *Stream
	handler Handler
	mu      *waiting.Mutex
	clock   clock.Clock
	direct  DirectWrite
	wake    chan struct{}  // wake makes the writer goroutine write. It holds one value, sent by whoever set writing.
	over    chan struct{}  // StopWriting closes over.
	back    chan error     // back returns the reading to the reader. It holds one value, and is nil without lending.
	writers sync.WaitGroup // writers counts the writer goroutine and the writes of callers.

	// Owned by whoever reads.
	reply wire.Reply
	lent  *time.Timer // lent wakes the reader while the reading is lent.

	// Owned by whoever has set writing, also while the mutex is free.
	out     []byte // out is the batch that is being written.
	sealed  bool   // sealed says that out holds TLS records in place of frames.
	written int    // written counts the bytes of out that were written.

	// Guarded by mu.
	reason     error         // reason says why the connection ends. It is nil while the connection lives.
	control    []byte        // control holds encoded requests that go ahead of those of the Handler.
	writing    bool          // Somebody owns out.
	writeBegan time.Duration // writeBegan is the start of a write that may block, or 0 if there is none.
	encoded    uint64        // encoded counts the bytes of the stream that were encoded.
	handed     uint64        // handed counts the bytes of the stream that the socket may have been handed.
	answered   int           // answered counts the replies that the last read brought.
	loans      loans

	wrote, read, pinged time.Duration // These are the times of the last write, read and ping.
	reprieve            time.Duration
}

// New takes stream over after its handshake. The caller must then run Read and Write, each in a goroutine.
func New(stream *Stream, handler Handler, mu *waiting.Mutex, clock clock.Clock, options Options) *Conn {
	now := clock.Now()
	c := &Conn{
		stream: stream, handler: handler, mu: mu, clock: clock,
		wake:  make(chan struct{}, 1),
		over:  make(chan struct{}),
		wrote: now, read: now, pinged: now,
	}
	if stream.sealer != nil {
		stream.sealer.keeps = true
	}
	if options.Direct != nil {
		c.direct = options.Direct(stream.raw)
	}
	if c.direct != nil && options.Lend {
		c.back = make(chan error, 1)
		c.lent = time.NewTimer(lendTime)
	}
	c.writers.Add(1) // This counts the writer goroutine.
	return c
}

// Read hands the replies to the Handler until the connection fails, and returns that error. It takes the mutex.
func (c *Conn) Read() error {
	err := c.takeReplies() // These came right behind the welcome.
	for err == nil {
		if err = c.readReplies(); err == nil {
			err = c.lend()
		}
	}
	return err
}

// End closes the connection, so that Read returns. The first reason stands.
func (c *Conn) End(reason error) {
	if c.reason == nil {
		c.reason = reason
	}
	// The kernel would go on trying to send after the close, and an acquire could arrive long after its recall.
	acquires, _ := c.handler.InFlight()
	if tcp, ok := c.stream.raw.(interface{ SetLinger(seconds int) error }); ok && acquires > 0 {
		tcp.SetLinger(0) // It fails only if the connection is closed already.
	}
	c.stream.Close()
	c.endOffer()
}

// Reason returns why the connection has ended, or nil while it lives.
func (c *Conn) Reason() error { return c.reason }

// Sweep pings a quiet node, and ends the connection to a silent one. It returns when it is due again. stalled says that
// this process or its machine stood still, so what the node sent meanwhile may not have been read yet.
func (c *Conn) Sweep(now time.Duration, stalled bool) (next time.Duration) {
	if stalled {
		c.reprieve = now + afterStall
	}
	dead := max(c.read+deadAfter, c.reprieve)
	if now >= dead {
		c.End(errors.New("nothing was heard from the server for 15 s"))
		return clock.Never
	}
	quiet := min(c.wrote, max(c.read, c.pinged))
	if now >= quiet+pingAfter {
		c.pinged, quiet = now, now
		c.Send(&wire.Request{Op: wire.OpPing})
	}
	return min(dead, quiet+pingAfter)
}

// Reprieve returns the time before which the node's silence proves nothing, because this process has just stood still.
func (c *Conn) Reprieve() time.Duration { return c.reprieve }

// readReplies reads once, at least one byte, and takes the replies that are whole then.
func (c *Conn) readReplies() error {
	in := c.stream.In
	if _, err := in.Peek(in.Buffered() + 1); err != nil {
		return err
	}
	return c.takeReplies()
}

// takeReplies handles the whole frames in the buffer, with one hold of the mutex and one reading of the clock.
func (c *Conn) takeReplies() error {
	in, now := c.stream.In, c.clock.Now()
	rest, err := in.Peek(in.Buffered())
	c.mu.Lock()
	c.read, c.answered = now, 0
	for err == nil {
		var n int
		if n, err = wire.DecodeReply(rest, &c.reply); n == 0 {
			break
		}
		rest = rest[n:]
		c.answered++
		err = c.handler.HandleReply(&c.reply, now)
	}
	in.Discard(in.Buffered() - len(rest))
	c.mu.Unlock()
	if err != nil {
		return fmt.Errorf("read a reply: %w", err)
	}
	return nil
}
