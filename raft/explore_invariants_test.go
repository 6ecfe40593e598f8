package raft

import "slices"

// history is what the invariants need to know about the earlier states of a run.
type history struct {
	leader    [maxTerm + 1]uint8 // leader has the NodeID of each term's leader, or 0.
	commit    [maxTerm + 1]uint8 // commit has the highest index that was first committed in each term, or 0.
	committed uint32             // committed is the longest logPrefix that any node has committed.
}

func (x *explorer) numberOf(h history) uint32 {
	return x.histories.number(h, func(uint32) history { return h })
}

// updateHistory records the new leaders and commits of s, which must not contradict the earlier ones.
func (x *explorer) updateHistory(s clusterState) clusterState {
	h := x.histories.values[s.history]
	commit := int(slices.Max(h.commit[:]))
	newestTerm := 0
	for _, n := range x.appendNodes(make([]*nodeState, 0, maxProcesses), s) {
		newestTerm = max(newestTerm, n.term)
		if n.role == RoleLeader {
			if earlier := NodeID(h.leader[n.term]); earlier != 0 && earlier != n.self.NodeID {
				panic(violation("two leaders in one term"))
			}
			h.leader[n.term] = uint8(n.self.NodeID)
		}
		if n.commit > commit {
			if lastPrefix(n.log[:commit]) != h.committed {
				panic(violation("two entries are committed at one index"))
			}
			commit = n.commit
			h.commit[n.term], h.committed = uint8(commit), n.log[commit-1]
		}
	}
	if !x.overlap { // Earlier terms are over, so runs that differ only in those can share their states.
		clear(h.leader[:newestTerm])
		h.commit = [maxTerm + 1]uint8{1: uint8(commit)}
	}
	if h != x.histories.values[s.history] {
		s.history = x.numberOf(h)
	}
	return s
}

// checkCluster checks State Machine Safety, Leader Completeness and Log Matching (Raft paper, figure 3).
func (x *explorer) checkCluster(s clusterState) {
	h := x.histories.values[s.history]
	committed := x.appendLog(make([]uint32, 0, maxLogLength), h.committed)
	nodes := x.appendNodes(make([]*nodeState, 0, maxProcesses), s)
	for i, n := range nodes {
		if !beginsWith(committed, n.log[:n.commit]) {
			panic(violation("two entries are committed at one index"))
		}
		upToItsTerm := committed[:slices.Max(h.commit[:n.term+1])]
		if n.role == RoleLeader && !beginsWith(n.log, upToItsTerm) {
			panic(violation("a leader lacks a committed entry"))
		}
		for _, other := range nodes[:i] {
			x.checkLogMatching(n.log, other.log)
		}
	}
	if x.recovery {
		x.checkRecovery(nodes, committed)
	}
}

func (x *explorer) checkLogMatching(a, b []uint32) {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] && x.prefixes.values[a[i]].term == x.prefixes.values[b[i]].term {
			panic(violation("two logs agree in an index and its term, but not in the entries up to it"))
		}
	}
}

// checkApplied checks that the node's log and its registry agree with the entries that it has applied.
func (x *explorer) checkApplied(n *Node) {
	applied := applicationOf(n).applied
	if len(applied) == 0 {
		return
	}
	for index := n.log.base + 1; index <= n.applied; index++ {
		if index > n.log.last || x.extend(applied[:index-1], n.log.entry(index)) != applied[index-1] {
			panic(violation("an applied entry has changed"))
		}
	}
	registry := string(registryBytes(&n.registry))
	if other, ok := x.registries[lastPrefix(applied)]; ok && other != registry {
		panic(violation("two registries differ after the same entries"))
	}
	x.registries[lastPrefix(applied)] = registry
}

// checkPromises compares a node before and after an input.
func checkPromises(before, after *Node) {
	changedVote := after.term == before.term && !before.vote.IsZero() && after.vote != before.vote
	if after.term < before.term || after.commit < before.commit || changedVote {
		panic(violation("a node takes back its term, its vote or a commit"))
	}
}

// checkIdentity checks that the process n, which has the NodeID of m, is m.
func checkIdentity(n *nodeState, m Member) {
	if n.self != m {
		panic(violation("two processes have one NodeID"))
	}
}

func checkOutcome(o Outcome) {
	if o.Reason != 0 {
		panic(violation("a Control entry is rejected when it is applied: " + o.Reason.Error()))
	}
}

func checkEvent(e *Event) {
	if e.Kind == EventImpossible {
		panic(violation("a node gets a message that the rules exclude: " + e.Detail))
	}
}
