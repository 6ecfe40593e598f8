package client

import (
	"context"
	randv2 "math/rand/v2"
	"net"
	"slices"
	"syscall"
	"time"
)

const (
	// lookupTime is what the lookup of a name may take. The system's resolver waits 5 s for each name server that is
	// silent, and resolv.conf may have three, each of which it asks twice.
	lookupTime = 30 * time.Second
	// lookupPatience is how long a dial waits for the lookup if the name's last addresses are known.
	lookupPatience = 300 * time.Millisecond
)

// slowLookup is what stands in the way of addr while its first lookup runs.
func slowLookup(addr string) error {
	host, _, _ := net.SplitHostPort(addr)
	return &net.DNSError{
		Name: host, Err: "no answer yet (is a name server down?)", UnwrapErr: syscall.EINPROGRESS, IsTemporary: true,
	}
}

// lookups is what a peer knows of its name. The peer's goroutine owns it.
type lookups struct {
	last    []string          // the newest addresses that were found
	running chan lookupResult // of the lookup that is under way, or has ended unnoticed; nil: there is none
}

type lookupResult struct {
	targets []string
	err     error
}

// targets returns what to dial for the peer, in the order in which to try it. If the lookup is slow or fails, the last
// addresses serve: the handshake shows whether they are still right. A slow lookup runs on, for the next dial.
func (p *peer) targets() ([]string, error) {
	l := &p.lookups
	select {
	case r := <-l.running:
		l.take(r)
	default:
	}
	if l.running == nil {
		l.running = p.lookUp()
	}
	patience := time.NewTimer(lookupPatience)
	defer patience.Stop()
	var r lookupResult
	select {
	case r = <-l.running:
	case <-patience.C:
		if l.last != nil {
			return l.fallback(), nil
		}
		p.setResolving(true)
		r = <-l.running
		p.setResolving(false)
	}
	l.take(r)
	if r.err != nil && l.last != nil {
		return l.fallback(), nil
	}
	return r.targets, r.err
}

// setResolving tells those who wait for a connection what stands in its way.
func (p *peer) setResolving(resolving bool) {
	p.b.mu.Lock()
	defer p.b.unlock()
	p.resolving = resolving
	p.b.announce()
}

// lookUp starts a lookup. It ends within lookupTime, or at Close.
func (p *peer) lookUp() chan lookupResult {
	result := make(chan lookupResult, 1)
	p.b.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(p.b.dialing, lookupTime)
		defer cancel()
		targets, err := p.b.resolve(ctx, p.addr)
		result <- lookupResult{targets, err}
	})
	return result
}

func (l *lookups) take(r lookupResult) {
	l.running = nil
	if r.err == nil {
		l.last = r.targets
	}
}

// fallback returns the last addresses, in random order as a lookup does.
func (l *lookups) fallback() []string {
	targets := slices.Clone(l.last)
	randv2.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	return targets
}
