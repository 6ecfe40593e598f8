package raft

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"
)

// These sizes of arrays limit the bounds of any search.
const (
	maxProcesses = 6 // Processes are founders and newcomers.
	maxTerm      = 7
	maxDelayed   = 2
	maxLogLength = 32
)

// clusterState is a state of the search. It holds only numbers, so millions of them fit into a map.
type clusterState struct {
	nodes   [maxProcesses]uint32 // nodes has a nodeState at NodeID-1, or 0 if that process has not started.
	delayed [maxDelayed]uint32   // delayed has the packets that stay in the network.
	history uint32
}

// with returns s after one node has changed to the state n.
func (s clusterState) with(n *nodeState) clusterState {
	s.nodes[n.self.NodeID-1] = n.id
	return s
}

// appendNodes appends the states of the processes that have started.
func (x *explorer) appendNodes(dst []*nodeState, s clusterState) []*nodeState {
	for _, id := range s.nodes {
		if id != 0 {
			dst = append(dst, x.nodeStates.values[id])
		}
	}
	return dst
}

// member returns the state of m. A newcomer starts when it gets its first message.
func (x *explorer) member(s clusterState, m Member) *nodeState {
	if n := x.nodeStates.values[s.nodes[m.NodeID-1]]; n != nil {
		checkIdentity(n, m)
		return n
	}
	if x.newcomers[m] == nil {
		x.newcomers[m] = x.stateOf(x.newNode(m, nil))
	}
	return x.newcomers[m]
}

// nodeState is a state of one process. Many states of the cluster share it, so it caches what the real code has
// made of each input.
type nodeState struct {
	id           uint32
	self         Member
	role         Role
	term, commit int
	log          []uint32 // log has the logPrefix of each index from 1 on, including the compacted ones.
	node         *Node    // node never changes. Inputs go to a copy.

	effects map[input]effect
	choices *choices // choices is nil until choicesOf has found them.
}

// stateOf normalizes n, and returns the one nodeState that stands for it.
func (x *explorer) stateOf(n *Node) *nodeState {
	normalizeNode(n)
	x.checkApplied(n)
	entries := slices.Clone(applicationOf(n).applied)
	for index := n.applied + 1; index <= n.log.last; index++ {
		entries = append(entries, x.extend(entries, n.log.entry(index)))
	}
	id := x.nodeStates.number(keyOf(n, entries), func(id uint32) *nodeState {
		return &nodeState{
			id: id, self: n.self, role: n.role, term: int(n.term), commit: int(n.commit), log: entries,
			node: copyNode(n, 0), effects: map[input]effect{},
		}
	})
	return x.nodeStates.values[id]
}

// newNode starts a process. Its appends carry one entry each, so that a follower's log can end at any index.
func (x *explorer) newNode(self Member, initial *InitialConfig) *Node {
	n, err := New(Config{
		Domain: testDomain, Self: self, Initial: initial, StateMachine: new(appliedLog), MessageBytes: 1,
		Tick: 200 * time.Millisecond, Heartbeat: 200 * time.Millisecond, ElectionTimeout: time.Second,
		Rand: randomOf(self), Trace: checkEvent,
	})
	if err != nil {
		panic(err)
	}
	n.log.size = smallSegmentBytes
	return n
}

func randomOf(m Member) *rand.Rand { return rand.New(rand.NewPCG(uint64(m.NodeID), 1)) }

// logPrefix is an entry together with all entries before it. Two logs are equal up to an index if they have the same
// logPrefix there.
type logPrefix struct {
	before uint32
	term   uint64
	kind   EntryKind
	data   string
}

// entryName names the kind of the last entry.
func (p logPrefix) entryName() string {
	switch p.kind {
	case EntryNoop:
		return "noop"
	case EntryCommand:
		return "command"
	}
	return ControlKind(p.data[0]).String()
}

// extend returns the logPrefix in which e follows the entries.
func (x *explorer) extend(entries []uint32, e Entry) uint32 {
	p := logPrefix{before: lastPrefix(entries), term: e.Term, kind: e.Kind, data: string(e.Data)}
	return x.prefixes.number(p, func(uint32) logPrefix { return p })
}

// lastPrefix returns the logPrefix that stands for the whole log, or 0 if the log is empty.
func lastPrefix(entries []uint32) uint32 {
	if len(entries) == 0 {
		return 0
	}
	return entries[len(entries)-1]
}

// appendLog appends the log that a logPrefix stands for.
func (x *explorer) appendLog(dst []uint32, prefix uint32) []uint32 {
	start := len(dst)
	for ; prefix != 0; prefix = x.prefixes.values[prefix].before {
		dst = append(dst, prefix)
	}
	slices.Reverse(dst[start:])
	return dst
}

func beginsWith(entries, beginning []uint32) bool {
	return len(entries) >= len(beginning) && lastPrefix(entries[:len(beginning)]) == lastPrefix(beginning)
}

func (x *explorer) countEntries(entries []uint32, entryName string) (found int) {
	for _, id := range entries {
		if x.prefixes.values[id].entryName() == entryName {
			found++
		}
	}
	return found
}

// appliedLog is the application. Its state is the logPrefix of each applied index, and its snapshot is one chunk.
type appliedLog struct{ applied, received []uint32 }

func applicationOf(n *Node) *appliedLog { return n.cfg.StateMachine.(*appliedLog) }

func (a *appliedLog) Capture() Capture { return &appliedLog{applied: a.applied} }
func (a *appliedLog) Restore() Restore { return a }
func (a *appliedLog) Close()           {}

func (a *appliedLog) AppendChunk(dst []byte, _ int) ([]byte, bool) {
	for _, id := range a.applied {
		dst = binary.BigEndian.AppendUint32(dst, id)
	}
	return dst, true
}

func (a *appliedLog) Chunk(data []byte) error {
	a.received = make([]uint32, len(data)/4)
	_, err := binary.Decode(data, binary.BigEndian, a.received)
	return err
}

func (a *appliedLog) Install() error {
	a.applied = a.received
	return nil
}

// packet is a message with its number.
type packet struct {
	Message
	id uint32
}

type packetKey struct {
	kind     MessageKind
	from, to Member
	body     string
}

func (x *explorer) packetOf(m Message) *packet {
	key := packetKey{kind: m.Kind, from: m.From, to: m.To, body: string(AppendMessage(nil, &m))}
	id := x.packets.number(key, func(id uint32) *packet { return &packet{Message: m, id: id} })
	return x.packets.values[id]
}

// numbering gives each distinct key a number from 1 on, and keeps a value for it. Number 0 has the zero value.
type numbering[K comparable, V any] struct {
	numbers map[K]uint32
	values  []V
}

// number returns the number of key. It calls newValue if the key is new.
func (t *numbering[K, V]) number(key K, newValue func(id uint32) V) uint32 {
	if t.numbers == nil {
		t.numbers, t.values = map[K]uint32{}, make([]V, 1)
	}
	id, ok := t.numbers[key]
	if !ok {
		id = uint32(len(t.values))
		t.numbers[key] = id
		t.values = append(t.values, newValue(id))
	}
	return id
}

// processSet has one bit for each NodeID, so counting up to allProcesses goes through all sets.
type processSet uint

const allProcesses processSet = 1<<maxProcesses - 1

func setOf(m Member) processSet { return 1 << (m.NodeID - 1) }

func (set processSet) has(m Member) bool { return set&setOf(m) != 0 }
