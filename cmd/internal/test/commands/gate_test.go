package commands

import (
	"net"
	"sync/atomic"
	"testing"

	"ticketing.internal/server/servertest/tcpproxy"
	"ticketing.internal/wire"
)

// gate stands between commands and a server, and can hold an acquire of the key "k" back.
type gate struct {
	addr string
	held atomic.Pointer[chan func()]
}

func startGate(t *testing.T, server string) *gate {
	t.Helper()
	g := new(gate)
	filters := func() (toServer, toClient tcpproxy.Filter) { return g.requests, nil }
	g.addr = tcpproxy.Proxy{Server: server, Filters: filters}.Start(t, "127.0.0.1:0")
	return g
}

// environ is that of commands that reach s through the gate.
func (g *gate) environ(s *testServer) []string {
	return append(append([]string(nil), s.ClientEnv...), "TICKETING_ADDRS="+g.addr)
}

// holdNextAcquire returns a channel that yields, once an acquire is held back, the function that passes it on.
func (g *gate) holdNextAcquire() <-chan func() {
	held := make(chan func(), 1)
	g.held.Store(&held)
	return held
}

func (g *gate) requests(server, client net.Conn) {
	for {
		buffer := make([]byte, 4096)
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		if endsWith(buffer[:n], wire.OpAcquire, "k") || endsWith(buffer[:n], wire.OpLead, "k"+centuryRound) {
			if held := g.held.Swap(nil); held != nil {
				*held <- func() { server.Write(buffer[:n]) }
				continue
			}
		}
		server.Write(buffer[:n])
	}
}

// endsWith reports whether the last of the frames is that request.
func endsWith(frames []byte, op wire.Op, key string) bool {
	start := len(frames) - wire.HeaderSize - len(key)
	return start >= 0 && wire.Op(frames[start]) == op && string(frames[start+wire.HeaderSize:]) == key
}
