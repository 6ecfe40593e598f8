package route

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	seeds    = flag.Uint64("seeds", 3000, "the number of networks")
	onlySeed = flag.Uint64("seed", 0, "play only this network, and print each fault, dial and hint")
)

const (
	step      = 50 * time.Millisecond
	faultsEnd = 45 * time.Second
	// In some networks the balancers are moved to a new cluster at faultsEnd, and the old cluster stops later.
	moveNoticedBy = faultsEnd + 10*time.Second
	oldStopsAt    = faultsEnd + 20*time.Second
	// mostMisses bounds how often in a row a random balancer leads to a follower, so that no seed fails by bad luck.
	mostMisses = 5
)

// TestAnyNetwork holds every rule of routing against networks in which an address need not lead to the node that has
// it. These are the properties:
//
//   - The client is served in the end, if a configured address or a redirect can lead it to the leader.
//   - It is served by no unrelated server, unless a configured address leads there.
//   - It takes no lock from the old cluster once its balancer leads to a new one.
//   - While it is not served, its error names the leader that the nodes name.
//   - It closes and dials sparingly, above all if it has an address for each node.
func TestAnyNetwork(t *testing.T) {
	first, last := uint64(1), *seeds
	if *onlySeed != 0 {
		first, last = *onlySeed, *onlySeed
	}
	for seed := first; seed <= last; seed++ {
		n := newNetwork(seed)
		n.play()
		if n.fault != "" {
			t.Errorf("-seed %d: %s: %v", seed, n.fault, n)
		}
	}
}

// kind says where an address leads.
type kind string

const (
	toNode     kind = "one node" // This includes a tunnel, and a balancer that keeps the client at one node.
	toAnyNode  kind = "any node"
	toLeader   kind = "the leader" // It follows the leader after a lag.
	toNowhere  kind = "nowhere"
	toStranger kind = "a stranger"
)

type path struct {
	kind   kind
	node   *node
	misses int // So many dials in a row have led to a follower.
}

type node struct {
	addr, names  string // It advertises addr, and gives names as the address of the leader.
	domain       Domain
	term         uint64
	serves, down bool
}

// socket is one connection. Its node is nil once that has vanished.
type socket struct {
	fakeConn
	link   *Link
	node   *node
	hinted bool
}

// network plays the nodes, and what package core does around a Router.
type network struct {
	*rand.Rand
	now    time.Duration
	agenda map[time.Duration][]func()
	fault  string

	nodes            []*node
	leader, followed *node // followed is where a balancer believes the leader to be.
	paths            map[string]*path
	hasMoved         bool

	addrs     []string
	router    *Router
	sweepAt   time.Duration
	sockets   []*socket
	pauses    map[*Peer]*int // Each pause has its own pointer, which is nil during a dial or a connection.
	failures  map[*Peer]int
	servedAt  time.Duration
	settledAt time.Duration  // From then on the client must have found the leader.
	lateDials map[string]int // It counts the dials of each address after settledAt.
}

func newNetwork(seed uint64) *network {
	n := &network{
		Rand:      rand.New(rand.NewPCG(seed, 0)),
		agenda:    map[time.Duration][]func(){},
		paths:     map[string]*path{},
		pauses:    map[*Peer]*int{},
		failures:  map[*Peer]int{},
		lateDials: map[string]int{},
		settledAt: oldStopsAt + 25*time.Second,
	}
	size := oneOf(n, 3, 3, 3, 5)
	advertised, front := n.anyKind(), oneOf(n, toNode, toAnyNode, toLeader)
	isMixed, advertisesFront := n.IntN(3) == 0, n.IntN(6) == 0
	listsNodes := !advertisesFront && n.IntN(3) == 0
	for i := range size {
		m := &node{addr: fmt.Sprintf("node%d:1", i), domain: Domain{1}}
		configured := fmt.Sprintf("front%d:1", i)
		if isMixed {
			advertised, front = n.anyKind(), n.anyKind()
		}
		n.addPath(m.addr, advertised, m)
		n.addPath(configured, front, m)
		if listsNodes {
			configured = m.addr
		}
		if advertisesFront {
			m.addr = "front0:1"
		}
		n.nodes = append(n.nodes, m)
		n.addrs = append(n.addrs, configured)
	}
	n.addrs = n.addrs[:oneOf(n, 1, 1, 2, size, size)]
	n.electFirstLeader()
	for i := range n.IntN(4) {
		n.after(time.Duration(i)*13*time.Second+n.upTo(4*time.Second), n.disturb)
	}
	if !listsNodes && !isMixed && n.IntN(3) == 0 {
		n.after(faultsEnd, n.moveBalancers)
	}
	return n
}

func (n *network) anyKind() kind {
	return oneOf(n, toNode, toNode, toAnyNode, toLeader, toNowhere, toStranger)
}

func (n *network) addPath(addr string, k kind, to *node) {
	if k == toStranger {
		to = &node{domain: Domain{2}, serves: true}
		if n.IntN(2) == 0 { // It is a follower in another cluster.
			n.paths["far:1"] = &path{kind: k, node: to}
			to = &node{domain: Domain{2}, names: "far:1"}
		}
	}
	n.paths[addr] = &path{kind: k, node: to}
}

func (n *network) String() string {
	text := fmt.Sprintf("the leader's %s leads to %s", n.leader.addr, n.paths[n.leader.addr].kind)
	for _, addr := range n.addrs {
		text += fmt.Sprintf(", the configured %s to %s", addr, n.paths[addr].kind)
	}
	return text
}

func (n *network) play() {
	const watched = 32 * time.Second
	n.after(n.upTo(5*time.Second), n.startClient)
	for ; n.now < n.settledAt+watched; n.now += step {
		for _, do := range n.agenda[n.now] {
			do()
		}
		delete(n.agenda, n.now)
		if n.router != nil && n.now >= n.sweepAt {
			n.sweep()
		}
	}
	for addr, dials := range n.lateDials {
		n.check(dials <= 2*int(watched/time.Second), "an address is dialled over twice a second")
		if n.paths[addr].kind == toNowhere && len(n.addrs) > 1 && !n.listsStranger() { // A full leader looks the same.
			n.check(dials <= int(watched/(1600*time.Millisecond)), "the pauses between failed dials are cut short")
		}
	}
	if n.servedAt < n.settledAt && !n.listsStranger() && slices.ContainsFunc(n.addrs, n.leadsToANode) {
		err := n.router.Obstacles()
		n.check(strings.Contains(fmt.Sprint(err), n.leader.addr), "the error does not name the leader")
		n.check(!errors.Is(err, ErrNoLeaderKnown), "the error says that no leader is known")
	}
}

func (n *network) startClient() {
	n.router = New(Config{Addrs: n.addrs, Dial: func(p *Peer) {
		if pause, known := n.pauses[p]; pause != nil || !known {
			n.dial(p)
		}
	}})
	n.acquire()
	n.after(2*time.Second, n.learn)
}

func (n *network) sweep() {
	n.sweepAt = min(n.router.Sweep(n.now), n.now+5*time.Second) // A ping is due after 5 s.
	for _, s := range slices.Clone(n.sockets) {
		if s.ended == nil {
			continue
		}
		n.check(n.servedAt < n.settledAt, "a served client ends a connection")
		if n.hasFullList() && n.servedAt > 0 && n.now < n.servedAt+15*time.Second && !n.hasMoved {
			n.check(s.link.opened < n.router.hinted, "a node of the full list is dialled twice for one hint")
		}
		n.hangUp(s)
	}
}

// acquire asks for a lock, twice a second.
func (n *network) acquire() {
	n.after(time.Second/2, n.acquire)
	l := n.router.Pick(true, n.now)
	if l == nil || n.router.TwoDomains() || !n.request(l.Conn.(*socket)) {
		n.check(n.now < n.settledAt || !n.mustBeServed(), "the client is not served")
		return
	}
	n.servedAt = n.now
	n.check(l.domain != Domain{2} || n.listsStranger(), "a stranger serves the client")
	if n.hasMoved && n.now >= moveNoticedBy {
		n.check(l.domain != Domain{1}, "the old cluster serves the client after the move")
	}
}

func (n *network) learn() {
	n.after(5*time.Second, n.learn)
	for _, s := range n.sockets {
		if n.router.Learns() && s.link.serves && slices.Contains(n.nodes, s.node) {
			n.request(s)
			for i, m := range n.nodes {
				n.router.Learn(s.link, i+1, m.addr, s.node.term)
			}
		}
	}
}

// request reports whether the node of s serves. If it does not, it answers with an M.
func (n *network) request(s *socket) bool {
	switch {
	case s.node == nil:
	case s.node.serves:
		return true
	case s.hinted:
		n.hint(s, 0)
	default:
		n.hint(s, s.node.term)
	}
	return false
}

// mustBeServed leaves out two networks. One lists two domains. The other lists the leader's own address, which does not
// lead there: to the client, that is the full list and a busy leader.
func (n *network) mustBeServed() bool {
	switch {
	case n.listsStranger():
		return false
	case n.leadsToLeader(n.leader.addr):
		return slices.ContainsFunc(n.addrs, n.leadsToANode)
	}
	return !slices.Contains(n.addrs, n.leader.addr) && slices.ContainsFunc(n.addrs, n.leadsToLeader)
}

func (n *network) leadsToLeader(addr string) bool {
	p := n.paths[addr]
	return p.kind == toAnyNode || p.kind == toLeader || p.kind == toNode && p.node == n.leader
}

func (n *network) leadsToANode(addr string) bool {
	p := n.paths[addr]
	return n.leadsToLeader(addr) || p.kind == toNode && !p.node.down
}

func (n *network) listsStranger() bool {
	return slices.ContainsFunc(n.addrs, func(addr string) bool { return n.paths[addr].kind == toStranger })
}

// hasFullList reports whether each node has a configured address, which need not be the advertised one, and whether
// neither of the two leads to another node.
func (n *network) hasFullList() bool {
	for i, configured := range n.addrs {
		for _, p := range []*path{n.paths[configured], n.paths[n.nodes[i].addr]} {
			if p.node != n.nodes[i] || p.kind != toNode && p.kind != toNowhere {
				return false
			}
		}
	}
	return len(n.addrs) == len(n.nodes)
}

func (n *network) electFirstLeader() {
	n.leader = oneOf(n, n.nodes...)
	n.followed = n.leader
	for _, m := range n.nodes {
		n.tell(m, n.leader, 1)
	}
}

// disturb transfers the leadership, restarts a node, or lets the leader vanish.
func (n *network) disturb() {
	up := slices.DeleteFunc(slices.Clone(n.nodes), func(m *node) bool { return m.down })
	victim, term := n.leader, n.leader.term+1
	event := "transfer"
	if len(up) == len(n.nodes) {
		event = oneOf(n, "transfer", "restart", "hand over and restart", "vanish")
	}
	n.log("%s", event)
	switch event {
	case "restart":
		victim = oneOf(n, n.leader, oneOf(n, up...))
		n.restart(victim)
	case "hand over and restart":
		n.tell(victim, nil, term)
		n.restart(victim)
	case "vanish":
		victim.down = true
		for _, s := range n.socketsOf(victim) {
			s.node = nil
			n.after(15*time.Second, func() { n.hangUp(s) })
		}
	}
	if victim == n.leader {
		n.elect(up, term)
	}
}

func (n *network) elect(voters []*node, term uint64) {
	others := slices.DeleteFunc(slices.Clone(voters), func(m *node) bool { return m == n.leader })
	n.leader = oneOf(n, others...)
	election := n.upTo(2 * time.Second)
	for _, m := range voters {
		late := n.upTo(300 * time.Millisecond)
		if m == n.leader && n.IntN(3) == 0 {
			late = n.upTo(3 * time.Second) // It is busy.
		}
		n.after(election, func() { n.tell(m, nil, term) })
		n.after(election+late, func() { n.tell(m, n.leader, term) })
	}
	n.after(election+n.upTo(6*time.Second), func() { n.followed = n.leader })
}

func (n *network) stop(m *node) {
	m.down = true
	for _, s := range n.socketsOf(m) {
		n.hangUp(s)
	}
}

func (n *network) restart(m *node) {
	n.stop(m)
	n.after(6*time.Second, func() {
		m.down = false
		n.tell(m, nil, n.leader.term)
	})
	n.after(7*time.Second, func() { n.tell(m, n.leader, n.leader.term) })
}

// moveBalancers has the configured addresses lead to a new cluster, and ends their connections.
func (n *network) moveBalancers() {
	n.log("the balancers move")
	n.hasMoved = true
	for i, old := range n.nodes {
		m := &node{addr: fmt.Sprintf("new%d:1", i), domain: Domain{3}}
		n.nodes[i] = m
		n.addPath(m.addr, n.paths[old.addr].kind, m)
		n.paths[fmt.Sprintf("front%d:1", i)].node = m
		n.after(oldStopsAt-n.now, func() { n.stop(old) })
	}
	n.electFirstLeader()
	for _, s := range slices.Clone(n.sockets) {
		if slices.Contains(n.addrs, s.link.Peer.Addr) {
			n.hangUp(s)
		}
	}
}

// tell lets m know the leader, or that there is none.
func (n *network) tell(m, leader *node, term uint64) {
	m.serves, m.term, m.names = m == leader, term, ""
	if leader != nil {
		m.names = leader.addr
	}
	for _, s := range n.socketsOf(m) {
		n.hint(s, term)
	}
}

func (n *network) socketsOf(m *node) []*socket {
	return slices.DeleteFunc(slices.Clone(n.sockets), func(s *socket) bool { return s.node != m })
}

func (n *network) hint(s *socket, term uint64) {
	n.log("%s says M %q %d", s.link.Peer.Addr, s.node.names, term)
	s.hinted, n.sweepAt = true, n.now
	n.router.Moved(s.link, s.node.names, term, n.now)
}

func (n *network) dial(p *Peer) {
	n.pauses[p] = nil
	if n.now >= n.settledAt {
		n.lateDials[p.Addr]++
	}
	takes := n.upTo(2 * step)
	if n.now+5*time.Second < faultsEnd && n.IntN(8) == 0 {
		takes = n.upTo(5 * time.Second)
	}
	n.after(takes, func() { n.shakeHands(p, n.follow(n.paths[p.Addr])) })
}

// follow returns the node to which a new connection leads.
func (n *network) follow(p *path) *node {
	switch p.kind {
	case toAnyNode:
		if m := oneOf(n, n.nodes...); m != n.leader && p.misses < mostMisses {
			p.misses++
			return m
		}
		p.misses = 0
		return n.leader
	case toLeader:
		return n.followed
	case toNowhere:
		return &node{down: true}
	}
	return p.node
}

func (n *network) shakeHands(p *Peer, to *node) {
	w := Welcome{Domain: to.domain, Serves: to.serves}
	if !to.serves {
		w.Leader = to.names
	}
	err := errors.New("connect to " + p.Addr + ": no answer")
	if !to.down {
		err = n.router.Admit(p, w, false, n.now)
	}
	n.log("dial %s: %+v, %v", p.Addr, to, err)
	if err != nil {
		n.router.Failed(p, err)
		n.pause(p)
		return
	}
	if !slices.Contains(n.addrs, p.Addr) { // From now on, each miss at a balancer may cost 15 s.
		n.settledAt = oldStopsAt + (mostMisses+1)*16*time.Second
	}
	s := &socket{node: to}
	s.link = n.router.Connected(p, s, w, n.now)
	n.sockets = append(n.sockets, s)
	n.sweepAt = n.now
}

func (n *network) hangUp(s *socket) {
	i := slices.Index(n.sockets, s)
	if i < 0 {
		return
	}
	n.log("%s ends", s.link.Peer.Addr)
	n.sockets = slices.Delete(n.sockets, i, i+1)
	n.sweepAt = n.now
	n.router.Disconnected(s.link, cmp.Or(s.ended, io.EOF), n.now)
	if n.now-s.link.opened >= time.Second {
		n.failures[s.link.Peer] = 0
	}
	n.pause(s.link.Peer)
}

func (n *network) pause(p *Peer) {
	if n.router.Retire(p) {
		return
	}
	pause, half := new(int), step<<min(n.failures[p], 9)
	if !n.router.Optional(p) {
		half = min(half, 1600*time.Millisecond)
	}
	n.pauses[p] = pause
	n.failures[p]++
	n.after(half+n.upTo(half), func() {
		if n.pauses[p] == pause {
			n.dial(p)
		}
	})
}

func (n *network) after(d time.Duration, do func()) {
	n.agenda[n.now+d] = append(n.agenda[n.now+d], do)
}

func (n *network) upTo(d time.Duration) time.Duration {
	return step * time.Duration(1+n.IntN(int(d/step)))
}

func oneOf[T any](n *network, choices ...T) T { return choices[n.IntN(len(choices))] }

// check keeps the first fault.
func (n *network) check(holds bool, fault string) {
	if !holds && n.fault == "" {
		n.fault = fault
		n.log("FAULT: %s", fault)
	}
}

func (n *network) log(format string, values ...any) {
	if *onlySeed != 0 {
		fmt.Println(n.now, fmt.Sprintf(format, values...))
	}
}
