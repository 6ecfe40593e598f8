package admin

import (
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"ticketing.internal/server/internal/turns"
)

// places bounds the connections of the endpoint; each is for one request. When all are taken the oldest of the host with the most
// makes room, so that no stranger keeps probes out, neither by asking nothing nor by reading no answer.
type places struct {
	net.Listener
	handshakes *turns.Queue // nil on plaintext

	mu   sync.Mutex
	open []*place // oldest first
	// crowd is the timer that ends a crowd, which noteCrowd describes. It is nil while there is no crowd.
	crowd *time.Timer
	// changed is signalled when a place gets free, and when a crowd ends.
	changed sync.Cond
}

// crowdTime is how long a crowd lasts after the last call of noteCrowd.
const crowdTime = time.Second

func newPlaces(l net.Listener) *places {
	p := &places{Listener: l}
	p.changed.L = &p.mu
	return p
}

// place is an open connection.
type place struct {
	net.Conn
	all  *places
	host string
}

// Accept is net.Listener.
func (p *places) Accept() (net.Conn, error) {
	c, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.crowd != nil && len(p.open) >= Connections {
		p.changed.Wait()
	}
	host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	if p.handshakes != nil {
		c = p.handshakes.Wrap(c, c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr())
	}
	taken := &place{Conn: c, all: p, host: host}
	p.open = append(p.open, taken)
	if len(p.open) > Connections {
		p.evict()
	}
	return taken, nil
}

// noteCrowd says that a team asks too often. Its many machines then fill the port with short connections, so making
// room would cut off a monitor, which has the most connections, or a long list, which has the oldest. During a crowd, a
// new connection therefore waits for a free place. If silent connections take all places, the crowd ends, unless a team
// keeps it up on purpose. docs/internals/threats.md states that limit.
func (p *places) noteCrowd() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.crowd != nil {
		p.crowd.Reset(crowdTime)
		return
	}
	p.crowd = time.AfterFunc(crowdTime, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.crowd = nil
		p.changed.Signal()
	})
}

func (p *places) evict() {
	count, most := map[string]int{}, 0
	for _, c := range p.open {
		count[c.host]++
		most = max(most, count[c.host])
	}
	i := slices.IndexFunc(p.open, func(c *place) bool { return count[c.host] == most })
	p.open[i].Conn.Close()
	p.open = slices.Delete(p.open, i, i+1)
}

// finishHandshake is the ConnState of a server with TLS. A connection takes turns until its request has been read or it
// is closed, so no handler holds a turn.
func finishHandshake(c net.Conn, state http.ConnState) {
	if state == http.StateActive {
		c.(interface{ NetConn() net.Conn }).NetConn().(*place).Conn.(*turns.Conn).Finish()
	}
}

// Close is net.Conn.
func (c *place) Close() error {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.all.open = slices.DeleteFunc(c.all.open, func(other *place) bool { return other == c })
	c.all.changed.Signal()
	// A server that stops closes one connection after the other, and each takes a turn to end its TLS session.
	if queued, ok := c.Conn.(*turns.Conn); ok {
		defer queued.Finish()
	}
	return c.Conn.Close()
}
