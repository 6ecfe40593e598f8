package control

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"
)

const (
	// lookupLimit is how long a lookup may run, whether or not a request still waits for it. A resolver loses 5 s on
	// each of its servers that is silent.
	lookupLimit = 30 * time.Second
	// freshWait is how long after its start a lookup is waited for, if the name has addresses from an earlier one.
	freshWait = 200 * time.Millisecond
	// otherNamesWait is how long other names are waited for once the first is resolved.
	otherNamesWait = time.Second
	// mostNames is how many addresses are remembered. Beyond that all are forgotten.
	mostNames = 64
)

var errLookupRuns = errors.New("the lookup of its name has not ended yet: look at /etc/resolv.conf")

// names holds the latest lookup of each peer address (host:port).
type names struct {
	mu      sync.Mutex
	lookups map[string]*lookup
}

// resolution is what a peer address stands for.
type resolution struct {
	host  string           // as a certificate must name it
	where []netip.AddrPort // nil: unknown
}

// lookup is one question to the resolver. It runs on when the request that began it has given up.
type lookup struct {
	last resolution    // of the lookups before
	slow chan struct{} // closed after freshWait
	done chan struct{} // closed when result and err are set

	result resolution // last, if this lookup has failed
	err    error
}

// AwaitNames looks up the names of all peers at once, and waits until they can be asked, for at most limit. Call it
// before the time limit of a request begins, so that a slow resolver does not use that up.
func (c *Client) AwaitNames(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c.awaitNames(ctx, c.peers)
}

// awaitNames waits until all lookups have ended, or one has succeeded a moment ago: one name that hangs must not keep
// the others from being asked.
func (c *Client) awaitNames(ctx context.Context, addrs []string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var finding sync.WaitGroup
	for _, addr := range addrs {
		finding.Go(func() {
			if _, _, err := c.find(ctx, addr, lookupLimit); err == nil {
				time.AfterFunc(otherNamesWait, cancel)
			}
		})
	}
	finding.Wait()
}

// find returns what addr stands for. It waits for the resolver for at most patience, and falls back on the last answer.
func (c *Client) find(
	ctx context.Context, addr string, patience time.Duration,
) (host string, where []netip.AddrPort, err error) {
	l := c.startLookup(addr)
	var slow chan struct{}
	if l.last.where != nil {
		slow = l.slow
	}
	found, err := l.last, errLookupRuns
	select {
	case <-l.done:
		found, err = l.result, l.err
	case <-slow:
	case <-time.After(patience):
	case <-ctx.Done():
	}
	if found.where == nil {
		return "", nil, err
	}
	return found.host, found.where, nil
}

// startLookup returns the lookup of addr that runs, or begins one.
func (c *Client) startLookup(addr string) *lookup {
	c.names.mu.Lock()
	defer c.names.mu.Unlock()
	l := &lookup{slow: make(chan struct{}), done: make(chan struct{})}
	if before := c.names.lookups[addr]; before != nil {
		select {
		case <-before.done:
			l.last = before.result
		default:
			return before
		}
	}
	if len(c.names.lookups) >= mostNames {
		clear(c.names.lookups)
	}
	c.names.lookups[addr] = l
	time.AfterFunc(freshWait, func() { close(l.slow) })
	go func() {
		defer close(l.done)
		ctx, cancel := context.WithTimeout(context.Background(), lookupLimit)
		defer cancel()
		if l.result.host, l.result.where, l.err = c.lookUp.Find(ctx, addr); l.err != nil {
			l.result = l.last
		}
	}()
	return l
}
