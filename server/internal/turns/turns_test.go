package turns

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"ticketing.internal/tlsconf/tlstest"
)

// eager is a connection whose other side always has a byte to read, and takes whatever is written.
type eager struct{ net.Conn }

func (eager) Read([]byte) (int, error)    { return 1, nil }
func (eager) Write(b []byte) (int, error) { return len(b), nil }
func (eager) Close() error                { return nil }

func host(n byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, n}) }

// startRead begins a read from a host, and returns when it is over or waits. The channel gets its outcome.
func startRead(q *Queue, n byte) (*Conn, chan error) {
	c, over := q.Wrap(eager{}, host(n)), make(chan error, 1)
	go func() {
		_, err := c.Read(make([]byte, 1))
		over <- err
	}()
	synctest.Wait()
	return c, over
}

func TestAddressesShareTheTurnsInRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const turns = 2
		q := NewQueue(turns)
		computing := make(chan *Conn, 10)
		for _, n := range []byte{1, 1, 1, 1, 1, 1, 2, 2, 3} {
			c, over := startRead(q, n)
			go func() {
				<-over
				computing <- c
			}()
		}
		var order []byte
		for left := 9; left > 0; left-- {
			synctest.Wait()
			if len(computing) != min(left, turns) {
				t.Fatalf("%d of %d handshakes compute, with %d turns", len(computing), left, turns)
			}
			c := <-computing
			order = append(order, c.from.As4()[3])
			c.Finish()
		}
		if want := []byte{1, 1, 1, 2, 3, 1, 2, 1, 1}; !slices.Equal(order, want) {
			t.Errorf("the hosts were served in the order %v, want %v", order, want)
		}
		if q.free != turns || len(q.waiting) != 0 || len(q.addresses) != 0 {
			t.Errorf("at the end, %d turns are free and %v wait", q.free, q.addresses)
		}
	})
}

func TestClosedConnectionLeavesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(1)
		holder, _ := startRead(q, 1)
		evicted, evictedOver := startRead(q, 2)
		_, nextOver := startRead(q, 3)
		evicted.Close()
		if err := <-evictedOver; !errors.Is(err, net.ErrClosed) {
			t.Errorf("the read of a closed connection returned %v", err)
		}
		holder.Close()
		synctest.Wait()
		if len(nextOver) != 0 {
			t.Error("a handshake that was closed while it computes has lost its turn")
		}
		holder.Finish()
		if err := <-nextOver; err != nil {
			t.Error(err)
		}
	})
}

func TestNoTurnIsHeldWhileTheOtherSideIsAwaited(t *testing.T) {
	calls := map[string]func(*Conn, []byte) (int, error){"read": (*Conn).Read, "write": (*Conn).Write}
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := NewQueue(1)
				here, there := net.Pipe()
				defer there.Close()
				slow := q.Wrap(here, host(1))
				go there.Write([]byte{0})
				slow.Read(make([]byte, 1))
				_, otherOver := startRead(q, 2)
				if len(otherOver) != 0 {
					t.Fatal("two handshakes have one turn")
				}
				go call(slow, make([]byte, 1))
				synctest.Wait()
				if len(otherOver) == 0 {
					t.Error("the turn was not passed on")
				}
			})
		})
	}
}

// The caller may have read the next message already, so it can compute straight after a write.
func TestWriteWaitsForATurnUntilTheHandshakeIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(1)
		c := q.Wrap(eager{}, host(1))
		c.Write([]byte{0})
		_, otherOver := startRead(q, 2)
		if len(otherOver) != 0 {
			t.Fatal("the writer has no turn")
		}
		c.Finish()
		<-otherOver
		c.Write([]byte{0}) // The other connection has the only turn, so waiting for it would be a deadlock.
	})
}

// The client offers a key share that the server does not take, so the signature follows a second ClientHello.
func TestCostlyStepsOfTLSHaveATurn(t *testing.T) {
	files := tlstest.New(t)
	pair, pool := files.Certificate(t), files.Pool(t)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		go func() {
			client, err := tls.Dial("tcp", listener.Addr().String(), &tls.Config{
				RootCAs: pool, Certificates: []tls.Certificate{pair}, MaxVersion: version,
			})
			if err == nil {
				io.Copy(io.Discard, client)
				client.Close()
			}
		}()
		nc, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		c := NewQueue(1).Wrap(nc, host(1))
		defer c.Close()
		var held []bool
		server := tls.Server(c, &tls.Config{
			CurvePreferences: []tls.CurveID{tls.CurveP256},
			ClientAuth:       tls.RequireAndVerifyClientCert,
			ClientCAs:        pool,
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
				held = append(held, c.holds)
				return &pair, nil
			},
			VerifyConnection: func(tls.ConnectionState) error {
				held = append(held, c.holds)
				return nil
			},
		})
		if err := server.Handshake(); err != nil {
			t.Fatal(err)
		}
		if version == tls.VersionTLS13 && !server.ConnectionState().HelloRetryRequest {
			t.Error("there was no second ClientHello")
		}
		if !slices.Equal(held, []bool{true, true}) {
			t.Errorf("%s: turns for signing and for verifying: %v", tls.VersionName(version), held)
		}
	}
}
