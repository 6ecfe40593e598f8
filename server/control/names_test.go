package control

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.internal/wire"
)

var loopback = []netip.Addr{netip.MustParseAddr("127.0.0.1")}

// resolverOf answers each name after its delay.
func resolverOf(delays map[string]time.Duration) func(context.Context, string) ([]netip.Addr, error) {
	return func(ctx context.Context, host string) ([]netip.Addr, error) {
		select {
		case <-time.After(delays[host]):
			return loopback, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func TestAwaitNames(t *testing.T) {
	const slow, never = 5 * time.Second, time.Hour
	for name, test := range map[string]struct{ a, b, want time.Duration }{
		"a quick resolver":    {0, 0, 0},
		"a slow resolver":     {slow, slow, slow},
		"one name that hangs": {never, slow, slow + otherNamesWait},
		"a silent resolver":   {never, never, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := clientOf(t, secretA, "a:1", "b:1")
			c.lookUp = resolverOf(map[string]time.Duration{"a": test.a, "b": test.b})
			began := time.Now()
			c.AwaitNames(t.Context(), 10*time.Second)
			if took := time.Since(began); took != test.want {
				t.Errorf("%s: waited %v, want %v", name, took, test.want)
			}
			if _, _, err := c.find(t.Context(), "b:1", time.Second); (err == nil) != (test.b != never) {
				t.Errorf("%s: then the name gives %v", name, err)
			}
			<-time.After(lookupLimit) // until all lookups have ended
		})
	}
}

func TestNameKeepsItsLastAddress(t *testing.T) {
	c := clientOf(t, secretA)
	c.lookUp = resolverOf(nil)
	c.find(t.Context(), "a:1", time.Minute)
	c.lookUp = func(context.Context, string) ([]netip.Addr, error) { return nil, errors.New("no resolver") }
	for range 2 {
		if _, where, err := c.find(t.Context(), "a:1", time.Minute); err != nil || where[0].Addr() != loopback[0] {
			t.Errorf("found %v, %v", where, err)
		}
	}
}

// A lookup outlasts the time that one node gets to answer. The request is not lost, and the resolver is asked once.
func TestRequestOutlastsASlowLookup(t *testing.T) {
	t.Parallel()
	done := func(*wire.ControlRequest) *wire.ControlReply { return &wire.ControlReply{Code: wire.ControlDone} }
	_, port, _ := net.SplitHostPort(answering(t, done))
	peers := []string{"node.test:" + port}
	for range 99 { // each node gets a hundredth of the time
		peers = append(peers, peers[0])
	}
	c := clientOf(t, secretA, peers...)
	var lookups atomic.Int32
	c.lookUp = func(ctx context.Context, host string) ([]netip.Addr, error) {
		if lookups.Add(1) > 1 {
			return nil, errors.New("asked again")
		}
		return resolverOf(map[string]time.Duration{host: 400 * time.Millisecond})(ctx, host)
	}
	if _, err := c.Status(inTime(t)); err != nil {
		t.Error(err)
	}
}
