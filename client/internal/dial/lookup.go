package dial

import (
	"context"
	"errors"
	randv2 "math/rand/v2"
	"net"
	"net/netip"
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

type lookupResult struct {
	targets []string
	err     error
}

// ResolveShuffled is the usual Dialer.Resolve. It returns the addresses of a host in random order.
func ResolveShuffled(ctx context.Context, host string) ([]netip.Addr, error) {
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	return shuffled(addrs), err
}

// targets returns what to dial, in the order in which to try it. If the lookup is slow or fails, the last addresses
// serve: the handshake shows whether they are still right. A slow lookup runs on, for the next dial.
func (a *Address) targets(ctx context.Context) ([]string, error) {
	select {
	case r := <-a.running:
		a.take(r)
	default:
	}
	if a.running == nil {
		a.running = a.lookUp(ctx)
	}
	patience := time.NewTimer(lookupPatience)
	defer patience.Stop()
	var r lookupResult
	select {
	case r = <-a.running:
	case <-patience.C:
		if a.last != nil {
			return shuffled(a.last), nil
		}
		a.slowLookup(lookupObstacle(a.addr))
		r = <-a.running
		a.slowLookup(nil)
	}
	a.take(r)
	if r.err != nil && a.last != nil {
		return shuffled(a.last), nil
	}
	return r.targets, r.err
}

// lookUp starts a lookup. It ends within lookupTime, or with ctx.
func (a *Address) lookUp(ctx context.Context) chan lookupResult {
	result := make(chan lookupResult, 1)
	a.lookups.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, lookupTime)
		defer cancel()
		targets, err := a.resolve(ctx)
		result <- lookupResult{targets, err}
	})
	return result
}

// resolve returns each address of the host once, with the port.
func (a *Address) resolve(ctx context.Context) ([]string, error) {
	host, port, err := net.SplitHostPort(a.addr)
	if _, notLiteral := netip.ParseAddr(host); err != nil || notLiteral == nil || a.dialer.Resolve == nil {
		return []string{a.addr}, nil
	}
	found, err := a.dialer.Resolve(ctx, host)
	var targets []string
	for _, ip := range found {
		if target := net.JoinHostPort(ip.Unmap().String(), port); !slices.Contains(targets, target) {
			targets = append(targets, target)
		}
	}
	if err == nil && len(targets) == 0 {
		err = errors.New("the name has no address")
	}
	return targets, err
}

func (a *Address) take(r lookupResult) {
	a.running = nil
	if r.err == nil {
		a.last = r.targets
	}
}

// lookupObstacle is what stands in the way of addr while its first lookup runs.
func lookupObstacle(addr string) error {
	host, _, _ := net.SplitHostPort(addr)
	return &net.DNSError{
		Name: host, Err: "no answer yet (is a name server down?)", UnwrapErr: syscall.EINPROGRESS, IsTemporary: true,
	}
}

func shuffled[T any](list []T) []T {
	list = slices.Clone(list)
	randv2.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}
