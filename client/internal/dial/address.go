package dial

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ticketing.internal/client/internal/failure"
)

// nextAddressAfter is how long an address may be silent before the next one of its name is tried beside it.
const nextAddressAfter = 300 * time.Millisecond

// Address is a host and a port that one goroutine dials again and again. The host may be a name that stands for several
// nodes. One of them may be stopped, be gone, or be cut off from the others, although a connection to it opens.
type Address struct {
	dialer     *Dialer
	addr       string
	slowLookup func(obstacle error)

	last    []string          // last has the newest addresses that a lookup has found.
	running chan lookupResult // running is set while a lookup is under way, or has ended unnoticed.
	lookups sync.WaitGroup

	hasWorked atomic.Bool // A node has proved itself here, so the port and the setting of TLS were right.
}

// NewAddress returns the Address of addr. Connect calls slowLookup with an error when it has to wait for a slow lookup,
// and with nil when that lookup has ended.
func (d *Dialer) NewAddress(addr string, slowLookup func(obstacle error)) *Address {
	return &Address{dialer: d, addr: addr, slowLookup: slowLookup}
}

// Connect dials and shakes hands. Of several addresses it takes the first whose node serves or knows who does, and
// without such a node any that proves itself. Its error says what to do. A lookup may outlast it, but not ctx.
func (a *Address) Connect(ctx context.Context) (*Greeted, error) {
	targets, err := a.targets(ctx)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w (is the address right?)", a.addr, err)
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	type result struct {
		g   *Greeted
		err error
	}
	results, open := make(chan result), 0
	defer func() {
		cancel() // The attempts that are still open end at once.
		for ; open > 0; open-- {
			if r := <-results; r.err == nil {
				r.g.Stream.Close()
			}
		}
	}()
	var found *Greeted
	var failures failure.Obstacles
	for i := 0; i < len(targets) || open > 0; i++ {
		if i < len(targets) {
			open++
			go func() {
				g, err := a.connectTo(ctx, targets[i])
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
				found.Stream.Close()
			}
			a.hasWorked.Store(true)
			found = r.g
			found.HasOthers = len(targets) > 1
			if found.Serves || found.Leader != "" {
				return found, nil
			}
		case <-time.After(nextAddressAfter):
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

// Wait returns when no lookup runs any more. The context of the last Connect must have ended.
func (a *Address) Wait() { a.lookups.Wait() }
