package raft

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// maxStates fails a search that does not end, before it has used up the memory.
const maxStates = 5_000_000

// explorer is one search.
type explorer struct {
	bounds
	initial *InitialConfig

	// Each distinct value is stored once, and states refer to it by its number.
	prefixes   numbering[logPrefix, logPrefix]
	nodeStates numbering[nodeKey, *nodeState]
	packets    numbering[packetKey, *packet]
	histories  numbering[history, history]

	newcomers  map[Member]*nodeState // newcomers has the first state of each process that joins.
	registries map[uint32]string     // registries has the encoded registry after each applied logPrefix.
	recoveries recoveries

	reached []reachedState // reached is in the order of discovery, so it is also the queue of the search.
	current int            // current is the position in reached of the state whose steps are being tried.
	visit   func(next clusterState, how step)

	// A violation is reported with the step that was being taken, and with its result if it has one yet.
	lastStep  step
	lastState clusterState
}

type reachedState struct {
	state  clusterState
	parent uint32 // parent is the position of the state from which this one was first reached.
}

// step describes a step for the report.
type step struct {
	who    Member
	what   string
	packet *packet // packet is nil unless the step is about a message.
}

// violation is the value of a panic that ends a search. A check deep inside a step cannot get lost that way, and a
// panic of the Node is reported with its run too.
type violation string

// explore runs one search to its end.
func explore(t *testing.T, b bounds) {
	x := &explorer{
		bounds: b, initial: testInitial(b.seats),
		newcomers: map[Member]*nodeState{}, registries: map[uint32]string{}, recoveries: newRecoveries(),
	}
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case violation:
			t.Errorf("violation: %s\n%s", failure, x.shortestRun())
		default:
			t.Errorf("panic: %v\n%s\n%s", failure, x.shortestRun(), debug.Stack())
		}
	}()
	if !x.search() {
		t.Fatalf("the search has not ended after %d states", len(x.reached))
	}
	t.Logf("%d states, %d recoveries", len(x.reached), len(x.recoveries.played))
	if len(x.reached) < b.leastStates {
		t.Errorf("the search has shrunk to %d states, want at least %d", len(x.reached), b.leastStates)
	}
	if finished := x.mostFinishedReplacements(); finished != len(b.replace) {
		t.Errorf("at most %d replacements are finished in a run, want %d", finished, len(b.replace))
	}
	if b.recovery && len(x.recoveries.played) == 0 {
		t.Error("no recovery was checked")
	}
}

// search checks every reachable state. It returns false if there are too many.
func (x *explorer) search() bool {
	first := x.firstState()
	seen := map[clusterState]struct{}{}
	x.visit = func(s clusterState, how step) {
		x.lastStep, x.lastState = how, s
		s = x.updateHistory(s)
		if _, ok := seen[s]; ok {
			return
		}
		seen[s] = struct{}{}
		x.checkCluster(s)
		x.reached = append(x.reached, reachedState{state: s, parent: uint32(x.current)})
	}
	x.visit(first, step{who: testMember(1), what: "leads"})
	for ; x.current < len(x.reached); x.current++ {
		if len(x.reached) > maxStates {
			return false
		}
		x.steps(x.reached[x.current].state)
	}
	return true
}

// steps calls x.visit with each state that is one step away from s.
func (x *explorer) steps(s clusterState) {
	if x.overlap {
		x.overlappingSteps(s)
	} else {
		x.stepsByTerm(s)
	}
}

// firstState returns a cluster that node 1 has opened in term 1.
func (x *explorer) firstState() clusterState {
	var nodes []*Node
	for _, m := range x.initial.Members {
		nodes = append(nodes, x.newNode(m.Member, x.initial))
	}
	nodes[0].electionAt = 0
	if !x.recovers(nodes) {
		panic(violation("the domain does not open"))
	}
	s := clusterState{history: x.numberOf(history{})}
	for _, n := range nodes {
		n.log.dropThrough(n.applied)
		s = s.with(x.stateOf(n))
	}
	if x.admitted {
		s = x.admitFirstLearner(s)
	}
	if !x.overlap {
		s = s.with(x.after(x.member(s, testMember(1)), input{kind: inputForgetAcks}))
	}
	return s
}

// admitFirstLearner begins the first replacement, and delivers the leader's messages until nothing changes any more.
func (x *explorer) admitFirstLearner(s clusterState) clusterState {
	leader := func() *nodeState { return x.member(s, testMember(1)) }
	s = s.with(x.after(leader(), input{kind: inputAdmit, value: uint32(x.replace[0][0])}))
	x.visit = func(next clusterState, _ step) { s = next }
	for {
		before, sender := s, leader()
		for _, r := range x.choicesOf(sender).requests {
			if sender == leader() && r.Kind != MsgTimeoutNow && x.mayDeliver(s, r) {
				x.exchange(s, r)
			}
		}
		if s == before {
			return s
		}
	}
}

func (x *explorer) mostFinishedReplacements() (most int) {
	for _, h := range x.histories.values {
		most = max(most, x.countEntries(x.appendLog(nil, h.committed), ControlFinal.String()))
	}
	return most
}

// shortestRun describes the way to a violation. No way is shorter, because the search is breadth first. Steps are
// not stored, so it finds each one again among those of the parent.
func (x *explorer) shortestRun() string {
	lines := []string{x.lastStep.String() + x.describeCluster(x.lastState)}
	for at := x.current; at != 0; at = int(x.reached[at].parent) {
		target, line := x.reached[at], ""
		x.visit = func(s clusterState, how step) {
			if line == "" && x.updateHistory(s) == target.state {
				line = how.String() + x.describeCluster(s)
			}
		}
		x.steps(x.reached[target.parent].state)
		lines = append(lines, line)
	}
	slices.Reverse(lines)
	return "The shortest run follows. Each step shows the role, term and log of every node. The entries, which have\n" +
		"their terms, are in capitals if the node knows them to be committed.\n" + strings.Join(lines, "\n")
}

func (s step) String() string {
	text := name(s.who) + " " + s.what
	if p := s.packet; p != nil {
		text += fmt.Sprintf(" from %s: %s", name(p.From), describe(&p.Message))
	}
	return text
}

func (x *explorer) describeCluster(s clusterState) string {
	const opening = 3 // Every log begins with a no-op, Bootstrap and ServiceOpen.
	var text strings.Builder
	for _, n := range x.appendNodes(nil, s) {
		fmt.Fprintf(&text, "\n    %s %-9v %d:", name(n.self), n.role, n.term)
		for i := opening; i < len(n.log); i++ {
			last := x.prefixes.values[n.log[i]]
			entry := last.entryName()
			if i < n.commit {
				entry = strings.ToUpper(entry)
			}
			fmt.Fprintf(&text, " %s/%d", entry, last.term)
		}
	}
	return text.String()
}
