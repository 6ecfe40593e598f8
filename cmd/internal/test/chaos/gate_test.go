package chaos

import (
	"io"
	"net"
	"sync"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/cmd/ticketing/fault"
	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

// letter is a message of Raft on its way from one node to another.
type letter struct {
	from, to raft.NodeID
	message  *raft.Message
	edited   bool // message was changed
}

// firstID is the NodeId of a node that took part in the bootstrap.
func firstID(n *rig.Node) raft.NodeID { return raft.NodeID(n.Seat) }

// cutAfter takes the entries behind an index away.
func (l *letter) cutAfter(index uint64) {
	for n, e := range l.message.Entries {
		if e.Index > index {
			l.message.Entries, l.edited = l.message.Entries[:n], true
			return
		}
	}
}

func (l *letter) asksForVote() bool {
	return l.message.Kind == raft.MsgPreVote || l.message.Kind == raft.MsgRequestVote
}

// rule reports whether a letter may pass. One that may not is lost, as in a network that loses packets; connections stay. Rules are
// asked one letter at a time, in the order in which letters pass; what they do to a letter becomes of it.
type rule func(*letter) bool

// onlySeat1Leads is a rule under which no other node is elected, even on a busy machine.
func onlySeat1Leads(l *letter) bool { return l.from == 1 || !l.asksForVote() }

// gates stand before the peer ports of nodes, so that a test sees what the nodes say to each other and has the last word about it.
// Handshakes, the bootstrap and requests always pass.
type gates struct {
	t *testing.T

	mu   sync.Mutex
	rule rule
}

// set replaces the rule; nil lets everything pass.
func (g *gates) set(r rule) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rule = r
}

func (g *gates) pass(l *letter) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.rule == nil || g.rule(l)
}

// startGatedCluster bootstraps a cluster of n whose nodes have gates, with the first rule.
func startGatedCluster(t *testing.T, n int, first rule, environ ...string) *chaosCluster {
	t.Helper()
	c := newChaosCluster(t, n, environ...)
	c.gates = &gates{t: t, rule: first}
	for _, node := range c.Nodes {
		c.gates.build(node)
	}
	c.startAll()
	return c
}

// build puts a gate at the peer address of a node that is not started yet, and its peer port behind.
func (g *gates) build(n *rig.Node) {
	g.t.Helper()
	n.Listen = rig.FreeAddr(g.t)
	fault.Proxy{Server: n.Listen, Filters: g.filters}.Start(g.t, n.Peer)
}

// filters are those of one connection. Its first frame says which two nodes it connects.
func (g *gates) filters() (toServer, toClient fault.Filter) {
	hellos := make(chan wire.PeerHello, 1)
	toServer = func(inside, outside net.Conn) {
		defer close(hellos)
		_, first, err := readFrame(outside)
		if err != nil {
			return
		}
		var hello wire.PeerHello
		if err := wire.DecodePeerHello(first[wire.PeerHeaderSize:], &hello); err != nil {
			g.t.Errorf("to %v: %v", outside.LocalAddr(), err)
			return
		}
		hellos <- hello
		inside.Write(first)
		g.filter(inside, outside, raft.NodeID(hello.Self.NodeID), raft.NodeID(hello.Expected.NodeID))
	}
	toClient = func(outside, inside net.Conn) {
		if hello, ok := <-hellos; ok {
			g.filter(outside, inside, raft.NodeID(hello.Expected.NodeID), raft.NodeID(hello.Self.NodeID))
		}
	}
	return toServer, toClient
}

// filter copies frames that may pass.
func (g *gates) filter(dst io.Writer, src io.Reader, from, to raft.NodeID) {
	for {
		header, frame, err := readFrame(src)
		if err != nil {
			return
		}
		if header.Type.IsRaft() {
			l := letter{from: from, to: to, message: new(raft.Message)}
			if err := raft.DecodeMessage(raft.MessageKind(header.Type), frame[wire.PeerHeaderSize:], l.message); err != nil {
				g.t.Errorf("from node %d to node %d: %v", from, to, err)
				return
			}
			if !g.pass(&l) {
				continue
			}
			if l.edited {
				begun, start := wire.BeginPeerFrame(nil, header.Type, 0)
				frame, _ = wire.FinishPeerFrame(raft.AppendMessage(begun, l.message), start)
			}
		}
		if _, err := dst.Write(frame); err != nil {
			return
		}
	}
}

// readFrame reads a whole frame.
func readFrame(src io.Reader) (header wire.PeerHeader, frame []byte, err error) {
	frame = make([]byte, wire.PeerHeaderSize)
	if _, err := io.ReadFull(src, frame); err != nil {
		return header, nil, err
	}
	if _, err := wire.DecodePeerHeader(frame, wire.MaxPeerBody, &header); err != nil {
		return header, nil, err
	}
	frame = append(frame, make([]byte, header.Length)...)
	_, err = io.ReadFull(src, frame[wire.PeerHeaderSize:])
	return header, frame, err
}

// controlIn returns the first Control of a kind that a letter carries, with its index, or nil.
func (l *letter) controlIn(kind raft.ControlKind) (c *raft.Control, index uint64) {
	for _, e := range l.message.Entries {
		if e.Kind != raft.EntryControl {
			continue
		}
		if c, err := raft.DecodeControl(e.Data); err == nil && c.Kind == kind {
			return c, e.Index
		}
	}
	return nil, 0
}
