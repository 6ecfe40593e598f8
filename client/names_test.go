package client

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/core"
	"ticketing.internal/wire"
)

// nodesOf opens a port on several loopback addresses, as nodes behind one name have it. The first belongs to a process that stands
// still: the kernel accepts connections for it, and nobody reads them. At the second is no server of ours. The third serves.
func nodesOf(t *testing.T) (port string, addrs []netip.Addr) {
	t.Helper()
	port = "0"
	for i, host := range []string{"127.0.0.21", "127.0.0.22", "127.0.0.23"} {
		l, err := net.Listen("tcp", net.JoinHostPort(host, port))
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			t.Skip("needs several loopback addresses: ", err)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		_, port, _ = net.SplitHostPort(l.Addr().String())
		addrs = append(addrs, netip.MustParseAddr(host))
		if i == 0 {
			continue
		}
		go func() {
			for {
				conn, err := l.Accept()
				switch {
				case err != nil:
					return
				case i == 1:
					conn.Close()
				default:
					t.Cleanup(func() { conn.Close() })
					go welcome(conn, bufio.NewReader(conn), &host23, nil)
				}
			}
		}()
	}
	return port, addrs
}

var host23 = host{domain: domainOne, role: wire.RoleServing, limit: 65536, token: testToken}

// A name may stand for all nodes, as a headless service of Kubernetes does, and one of them is stopped.
func TestOneNameForAllNodes(t *testing.T) {
	t.Parallel()
	port, addrs := nodesOf(t)
	open := func(t *testing.T, cfg Config, addrs []netip.Addr) *Broker {
		cfg.Addrs, cfg.Token = []string{"nodes.test:" + port}, testToken
		resolve := func(_ context.Context, host string) ([]netip.Addr, error) {
			if host != "nodes.test" {
				return nil, errors.New("asked for " + host)
			}
			return addrs, nil
		}
		b := newChanged(t, cfg, func(c *core.Config) { c.Dialer.Resolve = resolve })
		t.Cleanup(func() { b.Close() })
		return b
	}
	within := func(t *testing.T, limit time.Duration) context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		t.Cleanup(cancel)
		return ctx
	}

	t.Run("one of them serves", func(t *testing.T) {
		if err := open(t, Config{}, addrs).WaitReady(within(t, handshakeTime-time.Second)); err != nil { // the stopped one alone would take it all
			t.Error(err)
		}
	})
	t.Run("none of them serves", func(t *testing.T) {
		err := open(t, Config{}, addrs[:2]).WaitReady(within(t, handshakeTime+time.Second))
		if err == nil || !strings.Contains(err.Error(), "127.0.0.21:"+port) || !strings.Contains(err.Error(), "127.0.0.22:"+port) {
			t.Errorf("%v; want what stands in the way at each address", err)
		}
	})
	t.Run("a Dialer of the user", func(t *testing.T) {
		dialer := func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr != "nodes.test:"+port {
				return nil, errors.New("asked for " + addr)
			}
			return new(net.Dialer).DialContext(ctx, network, "127.0.0.23:"+port)
		}
		cfg := Config{Addrs: []string{"nodes.test:" + port}, Token: testToken, Dialer: dialer}
		b, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		if err := b.WaitReady(within(t, handshakeTime)); err != nil {
			t.Error(err)
		}
	})
}

// A node that is cut off from the others answers, and can do nothing. Its name leads to one that serves.
func TestNameOfNodesThatAreCutOff(t *testing.T) {
	inWorld(t, func(w *world) {
		cutOff := func(h *host) { h.role, h.leader = wire.RoleNotLeader, "" }
		first, second := w.host("10.0.0.1:1", cutOff), w.host("10.0.0.2:1")
		w.openWith(Config{Addrs: []string{"nodes.test:1"}}, func(s *core.Config) {
			s.Dialer.Resolve = func(context.Context, string) ([]netip.Addr, error) {
				return []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}, nil
			}
		})
		expect := func(connections, serving int) {
			w.Helper()
			if got := w.broker.Stats(); got.Connections != connections || got.Serving != serving {
				w.Errorf("after %v: %+v; want %d connections, of which %d serve", w.clock.Now(), got, connections, serving)
			}
		}
		remotes := []*remote{w.next(second), w.next(second)}
		expect(2, 2)

		// Now it is the other way round.
		w.change(first, func() { first.role = wire.RoleServing })
		w.change(second, func() { cutOff(second) })
		for _, r := range remotes {
			r.moved("", 2)
		}
		w.pass(time.Second)
		expect(2, 0)
		w.pass(2 * clock.SweepInterval)
		expect(2, 2)
	})
}
