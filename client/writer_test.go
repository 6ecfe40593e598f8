package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/client/internal/conn"
	"ticketing.internal/client/internal/core"
	"ticketing.internal/tlsconf"
)

// grantAllOverTLS returns a server that is grantAll behind TLS, and what its clients need.
func grantAllOverTLS(t *testing.T) (serve func(net.Conn), trusting *tls.Config) {
	server, trusting := authority(t, "lock.example")
	trusting.ServerName = "lock.example"
	return func(raw net.Conn) {
		conn := tls.Server(raw, server)
		if conn.Handshake() == nil {
			binding, _ := tlsconf.Binding(conn.ConnectionState()) // Without it, the client refuses the proof.
			grantAll(conn, binding)
		}
	}, trusting
}

// The socket takes a few bytes of each direct write, and the writer goroutine sends the rest of the records.
func TestShortWritesOverTLS(t *testing.T) {
	serve, trusting := grantAllOverTLS(t)
	direct := func(socket net.Conn) conn.DirectWrite {
		return func(p []byte) (int, error) { return socket.Write(p[:min(len(p), 7)]) }
	}
	config := Config{Addrs: []string{listen(t, serve)}, Token: testToken, TLS: trusting}
	b := newChanged(t, config, func(c *core.Config) { c.Sockets.Direct = direct })
	defer b.Close()
	for _, goroutines := range []int{1, 3, 50} {
		var all sync.WaitGroup
		for i := range goroutines {
			all.Go(func() {
				for range 20 {
					if err := b.Do(t.Context(), fmt.Sprint(i), time.Minute, time.Minute, noWork); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
	}
	if s := b.Stats(); s.Acquires != 20*54 || s.Released != 20*54 || s.Lost != 0 {
		t.Errorf("stats %+v", s)
	}
}

// Over TLS, the count of a failed write does not tell which frames have left. An acquire that may have arrived must
// not be sent again as if it had not.
func TestFailedWriteOverTLSMayHaveArrived(t *testing.T) {
	serve, trusting := grantAllOverTLS(t)
	var failNext atomic.Bool
	direct := func(socket net.Conn) conn.DirectWrite {
		return func(p []byte) (int, error) {
			if failNext.CompareAndSwap(true, false) {
				return 0, errors.New("the write has failed")
			}
			return socket.Write(p)
		}
	}
	addrs := []string{listen(t, serve), listen(t, func(net.Conn) {})} // Only one connection serves.
	config := Config{Addrs: addrs, Token: testToken, TLS: trusting}
	b := newChanged(t, config, func(c *core.Config) { c.Sockets.Direct = direct })
	defer b.Close()
	for {
		if err := b.Do(t.Context(), "k", time.Minute, time.Minute, noWork); err != nil {
			t.Fatal(err)
		}
		failNext.Store(true)
		_, err := b.Acquire(t.Context(), "k", time.Minute, time.Minute)
		if failNext.Swap(false) {
			continue // The writer goroutine has sent the acquire, so the direct write was not used.
		}
		if !errors.Is(err, ErrIndeterminate) {
			t.Errorf("got %v, want ErrIndeterminate", err)
		}
		return
	}
}

func noWork(context.Context, *Ticket) error { return nil }
