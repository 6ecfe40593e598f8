package conn

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/waiting"
	"ticketing.internal/wire"
)

// pongCounter is a Handler without requests.
type pongCounter struct{ pongs int }

func (*pongCounter) HasQueued() bool                                           { return false }
func (*pongCounter) AppendQueued(out []byte, _ uint64, _ time.Duration) []byte { return out }
func (*pongCounter) InFlight() (acquires, releases int)                        { return 0, 0 }

func (h *pongCounter) HandleReply(*wire.Reply, time.Duration) error {
	h.pongs++
	return nil
}

// fixture is a Conn on a pipe, inside a synctest bubble.
type fixture struct {
	*Conn
	handler pongCounter
	server  net.Conn
}

func withConn(t *testing.T, test func(t *testing.T, f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		f := &fixture{server: far}
		direct := func(net.Conn) DirectWrite { return near.Write }
		f.Conn = New(NewStream(near, nil), &f.handler, new(waiting.Mutex), clock.System(), Options{direct, true})
		var running sync.WaitGroup
		running.Go(f.Write)
		running.Go(func() { f.Read() })
		synctest.Wait()
		test(t, f)
		f.do(func() { f.End(errors.New("the test is over")) })
		f.StopWriting()
		running.Wait()
	})
}

// do runs change under the mutex, and waits for what follows from it.
func (f *fixture) do(change func()) {
	f.mu.Lock()
	change()
	f.mu.Unlock()
	synctest.Wait()
}

func (f *fixture) pong() {
	f.server.Write(wire.AppendReply(nil, &wire.Reply{Op: wire.OpPong}))
	synctest.Wait()
}

func TestAQuietNodeIsPingedAndASilentOneGivenUp(t *testing.T) {
	withConn(t, func(t *testing.T, f *fixture) {
		opened := f.read
		var next time.Duration
		f.do(func() { next = f.Sweep(opened+pingAfter, false) })
		ping := make([]byte, wire.HeaderSize)
		if _, err := io.ReadFull(f.server, ping); err != nil || wire.Op(ping[0]) != wire.OpPing {
			t.Errorf("the node has read %q, %v", ping, err)
		}
		if next != opened+2*pingAfter {
			t.Errorf("the next sweep is due after %v", next-opened)
		}
		if f.do(func() { f.Sweep(opened+deadAfter, true) }); f.Reason() != nil {
			t.Errorf("right after a stall of this process: %v", f.Reason())
		}
		if f.do(func() { f.Sweep(opened+deadAfter+afterStall, false) }); f.Reason() == nil {
			t.Error("the connection to a silent node is kept")
		}
	})
}

// No caller borrows the reading for what the writer goroutine writes, so the reader must have it back at once.
func TestWriterGoroutineEndsTheOffer(t *testing.T) {
	withConn(t, func(t *testing.T, f *fixture) {
		if f.pong(); !f.loans.offered || f.handler.pongs != 1 {
			t.Fatalf("after %d replies, the reading is offered: %v", f.handler.pongs, f.loans.offered)
		}
		if f.do(func() { f.Send(&wire.Request{Op: wire.OpPing}) }); f.loans.offered {
			t.Error("the reading is still offered")
		}
	})
}

func TestAWriteThatBlocksGetsStuck(t *testing.T) {
	withConn(t, func(t *testing.T, f *fixture) {
		f.do(func() {
			f.Send(&wire.Request{Op: wire.OpPing})
			if !f.Gathering() {
				t.Error("a batch that is about to be written takes no further request")
			}
		})
		if began := f.writeBegan; f.Gathering() || f.Stuck(began+stuckAfter) || !f.Stuck(began+stuckAfter+1) {
			t.Errorf("during the write: gathering %v, stuck %v", f.Gathering(), f.Stuck(began+stuckAfter))
		}
	})
}

func socketPair(t *testing.T) (client, server net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if client, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if server, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

func TestDirectRead(t *testing.T) {
	conn, server := socketPair(t)
	borrowed := &lendable{Conn: conn, borrowed: true, directRead: newDirectRead(conn)}

	conn.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := borrowed.Read(make([]byte, 1))
	if timeout, ok := err.(net.Error); !ok || !timeout.Timeout() { // After any other error, TLS would read no more.
		t.Errorf("at the deadline: %v", err)
	}
	conn.SetReadDeadline(time.Time{})
	server.Write([]byte("reply"))
	server.Close()
	if got, err := io.ReadAll(borrowed); string(got) != "reply" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
}
