package client

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client/internal/core"
)

// resolver answers for every name, after a delay.
type resolver struct {
	addr  string // The lookup fails if addr is empty.
	delay time.Duration
}

// openByName opens a Broker whose only address is a name that r resolves. Change r with w.change.
func (w *world) openByName(r *resolver) *Broker {
	return w.openWith(Config{Addrs: []string{"lock.test:1"}}, func(s *core.Config) {
		s.Dialer.Resolve = func(ctx context.Context, _ string) ([]netip.Addr, error) {
			var now resolver
			w.change(nil, func() { now = *r })
			select {
			case <-time.After(now.delay):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			if now.addr == "" {
				return nil, errors.New("no such host")
			}
			return []netip.Addr{netip.MustParseAddr(now.addr)}, nil
		}
	})
}

// Each silent name server in resolv.conf costs 5 s.
func TestSlowLookup(t *testing.T) {
	for _, delay := range []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second} {
		inWorld(t, func(w *world) {
			w.host("10.0.0.1:1")
			b := w.openByName(&resolver{"10.0.0.1", delay})
			soon, cancel := context.WithTimeout(w.Context(), time.Second)
			defer cancel()
			if err := b.WaitReady(soon); err == nil || !strings.Contains(err.Error(), "name server") {
				w.Errorf("during the lookup: %v", err)
			}
			inTime, cancel := context.WithTimeout(w.Context(), delay)
			defer cancel()
			if err := b.WaitReady(inTime); err != nil {
				w.Errorf("lookups take %v: %v", delay, err)
			}
		})
	}
}

func TestLastAddressServesWhenLookupsDoNot(t *testing.T) {
	for name, broken := range map[string]resolver{"failing": {}, "silent": {delay: time.Hour}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				h, names := w.host("10.0.0.1:1"), &resolver{addr: "10.0.0.1"}
				b := w.openByName(names)
				for range 3 {
					remotes := []*remote{w.next(h), w.next(h)}
					w.change(nil, func() { *names = broken })
					w.pass(14 * time.Second)
					for _, r := range remotes {
						r.hangUp()
					}
					if w.pass(time.Second); b.Stats().Serving != 2 {
						w.Fatalf("stats %+v", b.Stats())
					}
				}
			})
		})
	}
}

// The server has moved, and the lookup that says so is slow.
func TestSlowLookupReplacesTheLastAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		old, moved, names := w.host("10.0.0.1:1"), w.host("10.0.0.2:1"), &resolver{addr: "10.0.0.1"}
		w.openByName(names)
		remotes := []*remote{w.next(old), w.next(old)}
		w.change(old, func() {
			*names = resolver{"10.0.0.2", 5 * time.Second}
			old.refuse = errors.New("gone")
		})
		for _, r := range remotes {
			r.hangUp()
		}
		w.next(moved)
	})
}
