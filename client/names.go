package client

import (
	"context"
	"errors"
	"fmt"
	randv2 "math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"
)

// A name may stand for several nodes. One of them may be stopped, be gone, or be cut off from the others. That a connection opens
// says nothing about that.

// unanswered is how long an address may be silent before the next one of its name is tried beside it.
const unanswered = 300 * time.Millisecond

// connect dials the peer and shakes hands. Of several addresses the first is taken whose node proves itself, and serves or knows who
// does; without one, any whose node proves itself. The error says what to do about it.
func (p *peer) connect() (*greeted, error) {
	b, addr := p.b, p.addr
	targets, err := p.targets()
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w (is the address right?)", addr, err)
	}
	ctx, cancel := context.WithTimeout(b.dialing, handshakeTime)
	defer cancel()
	type result struct {
		g   *greeted
		err error
	}
	results, open := make(chan result), 0
	defer func() {
		cancel() // those that are open end at once
		for ; open > 0; open-- {
			if r := <-results; r.err == nil {
				r.g.raw.Close()
			}
		}
	}()
	var found *greeted
	var failures obstacles
	for i := 0; i < len(targets) || open > 0; i++ {
		if i < len(targets) {
			open++
			go func() {
				g, err := b.connectTo(ctx, addr, targets[i])
				results <- result{g, err}
			}()
		}
		select {
		case r := <-results:
			open--
			if r.err != nil {
				failures = append(failures, r.err)
				continue
			}
			if found != nil {
				found.raw.Close()
			}
			found = r.g
			found.others = len(targets) > 1
			if found.serves || found.leader != "" {
				return found, nil
			}
		case <-time.After(unanswered):
			if found != nil && i+1 >= len(targets) {
				return found, nil
			}
		}
	}
	if found == nil {
		return nil, failures
	}
	return found, nil
}

// resolve returns what to dial for addr, in the order in which to try it.
func (b *Broker) resolve(ctx context.Context, addr string) ([]string, error) {
	host, port, err := net.SplitHostPort(addr)
	if _, literal := netip.ParseAddr(host); err != nil || literal == nil || b.sys.resolve == nil {
		return []string{addr}, nil
	}
	found, err := b.sys.resolve(ctx, host)
	var targets []string
	for _, a := range found {
		if target := net.JoinHostPort(a.Unmap().String(), port); !slices.Contains(targets, target) {
			targets = append(targets, target)
		}
	}
	if err == nil && len(targets) == 0 {
		err = errors.New("the name has no address")
	}
	return targets, err
}

// resolveShuffled returns the addresses of a host in random order.
func resolveShuffled(ctx context.Context, host string) ([]netip.Addr, error) {
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	randv2.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return addrs, err
}

// lookElsewhere ends idle sessions with nodes that have known no leader for a while, if their names have other addresses: the next
// dial may find a node that is not cut off. It is called while nobody serves and no leader is known. b.mu is held.
func (b *Broker) lookElsewhere(now time.Duration) {
	for _, s := range b.sessions {
		if s.others && len(s.calls)+s.releasing == 0 && now >= max(s.opened, b.hinted, b.lastServed)+sweepInterval {
			s.end(errors.New("it knows no leader, and its name has other addresses"))
		}
	}
}
