package raft

import "slices"

const (
	recoveryTicks = 2000 // These are 400 election timeouts, which outlast the wait for a silent learner.
	restartedLife = 0xff // The incarnation of a process that starts during a recovery begins with this byte.
)

// outline has the logs and commit indexes of some nodes. A recovery costs as much as hundreds of steps, so it is
// played once for each outline, and not again for other terms, roles and votes.
type outline [maxProcesses]struct {
	started     bool
	log, commit uint32
}

func outlineOf(nodes []*nodeState) (o outline) {
	for _, n := range nodes {
		part := &o[n.self.NodeID-1]
		part.started, part.log, part.commit = true, lastPrefix(n.log), uint32(n.commit)
	}
	return o
}

type recoveries struct {
	clusters map[outline]bool // All sets of survivors of these clusters were considered.
	played   map[outline]bool // These survivors have recovered.
}

func newRecoveries() recoveries {
	return recoveries{clusters: map[outline]bool{}, played: map[outline]bool{}}
}

// checkRecovery crashes each set of nodes that leaves a majority alive. The survivors must get back to a leader and
// a full set of voters.
func (x *explorer) checkRecovery(nodes []*nodeState, committed []uint32) {
	if x.recoveries.clusters[outlineOf(nodes)] {
		return
	}
	x.recoveries.clusters[outlineOf(nodes)] = true
	for set := range allProcesses + 1 {
		var survivors []*nodeState
		var alive []Member
		for _, n := range nodes {
			if set.has(n.self) {
				survivors, alive = append(survivors, n), append(alive, n.self)
			}
		}
		if x.recoveries.played[outlineOf(survivors)] || !x.areMajority(survivors, committed) {
			continue
		}
		x.recoveries.played[outlineOf(survivors)] = true
		failure := violation("no recovery if the survivors are " + names(alive))
		if !x.recovers(withTimers(survivors)) {
			panic(failure)
		}
		if !x.recovers(raiseTermOfOldestLog(withTimers(survivors))) {
			panic(failure + ", and the voter with the oldest log has lost two elections")
		}
	}
}

// areMajority reports whether the survivors are a majority of the last committed configuration, and of each later
// configuration in their logs that may still be committed.
func (x *explorer) areMajority(survivors []*nodeState, committed []uint32) bool {
	alive := func(m Member) bool {
		return slices.ContainsFunc(survivors, func(n *nodeState) bool { return n.self == m })
	}
	for _, n := range survivors {
		for _, c := range n.node.confs.stack {
			if int(c.index) > len(committed) && beginsWith(n.log, committed) && !majority(c.conf, alive) {
				return false
			}
		}
	}
	for _, id := range slices.Backward(committed) {
		entry := x.prefixes.values[id]
		if conf, ok := configurationOf(entry.kind, []byte(entry.data)); ok {
			return majority(conf, alive)
		}
	}
	return majority(x.initial.configuration(), alive)
}

// withTimers returns Nodes in these states, whose timers run again.
func withTimers(states []*nodeState) (nodes []*Node) {
	for _, state := range states {
		n := state.runnable()
		n.cfg.Rand = randomOf(n.self)
		n.reign.heartbeatAt, n.reign.transfer.notBefore = n.now, 0
		n.resetElectionTimer()
		nodes = append(nodes, n)
	}
	return nodes
}

// raiseTermOfOldestLog sets up the hard case of the terms, which outlines leave out: the voter that is least able to
// win an election is ahead of the others.
func raiseTermOfOldestLog(nodes []*Node) []*Node {
	var oldest *Node
	for _, n := range nodes {
		if n.promotable() && (oldest == nil || !oldest.log.upToDate(n.log.last, n.log.lastTerm())) {
			oldest = n
		}
	}
	oldest.becomeFollower(oldest.term+2, Member{})
	return nodes
}

// recovers runs the nodes with their real timers on a perfect network, and reports whether the cluster gets whole.
func (x *explorer) recovers(nodes []*Node) bool {
	var queue []Message
	for range recoveryTicks {
		for _, n := range nodes {
			n.Tick(testWall)
			queue = x.drain(queue[:0], n)
			for i := 0; i < len(queue); i++ {
				if to := findNode(nodes, queue[i].To); to != nil {
					to.Step(&queue[i])
					queue = x.drain(queue, to)
				}
			}
		}
		if leader := newestLeader(nodes); leader != nil {
			if isWhole(nodes, leader) {
				return true
			}
			nodes = x.restartDeadVoters(nodes, leader)
		}
	}
	return false
}

// isWhole reports whether every member is a live voter that has applied the leader's whole log.
func isWhole(nodes []*Node, leader *Node) bool {
	for _, m := range leader.registry.Members {
		n := findNode(nodes, m.Member)
		if n == nil || m.Learner || n.applied != leader.log.last || n.term != leader.term {
			return false
		}
	}
	return !leader.confs.current().conf.Joint()
}

// restartDeadVoters asks for the seat of each dead voter, and adds the processes that the leader has admitted.
func (x *explorer) restartDeadVoters(nodes []*Node, leader *Node) []*Node {
	rep := leader.registry.Replacement
	for _, m := range leader.registry.Members {
		hasSuccessor := rep != nil && rep.Seat == m.Seat && findNode(nodes, rep.Newcomer) != nil
		switch {
		case findNode(nodes, m.Member) != nil:
		case m.Member.Incarnation[0] == restartedLife:
			nodes = append(nodes, x.newNode(m.Member, nil))
		case !m.Learner && !hasSuccessor:
			proposeRejoin(leader, m.Seat, restartedLife)
		}
	}
	return nodes
}

func newestLeader(nodes []*Node) (leader *Node) {
	for _, n := range nodes {
		if n.serving() && (leader == nil || n.term > leader.term) {
			leader = n
		}
	}
	return leader
}

func findNode(nodes []*Node, m Member) *Node {
	if i := slices.IndexFunc(nodes, func(n *Node) bool { return n.self == m }); i >= 0 {
		return nodes[i]
	}
	return nil
}
