package raft

import "slices"

// stepsByTerm takes one term after the other. It assumes that a message of an earlier term changes nothing in its
// receiver, so that the steps of any run can be sorted by term. A whole election is one step, and so is a commit. This
// leaves far fewer states than overlappingSteps, which does without the assumption.
func (x *explorer) stepsByTerm(s clusterState) {
	nodes := x.appendNodes(make([]*nodeState, 0, maxProcesses), s)
	at := slices.IndexFunc(nodes, func(n *nodeState) bool { return n.role == RoleLeader })
	if at < 0 {
		x.electionSteps(s, nodes)
		return
	}
	leader := nodes[at]
	if leader.term < x.terms {
		next := s.with(x.after(leader, input{kind: inputFollow, value: uint32(leader.term)}))
		clear(next.delayed[:])
		x.visit(next, step{who: leader.self, what: "stops leading"})
	}
	rep := leader.node.registry.Replacement
	for _, move := range x.choicesOf(leader).moves {
		if move.kind == inputDuties && rep != nil && len(x.member(s, rep.Newcomer).log) == 0 {
			continue // A learner without a snapshot cannot have caught up.
		}
		x.visit(s.with(x.after(leader, move)), step{who: leader.self, what: move.kind.String()})
	}
	var acks acknowledgements
	for _, r := range x.choicesOf(leader).requests {
		if x.mayDeliver(s, r) {
			x.delay(s, r.packet)
			x.replicationStep(s, leader, r.packet, &acks)
		}
	}
	for _, id := range s.delayed {
		if id != 0 {
			x.replicationStep(s, leader, x.packets.values[id], &acks)
		}
	}
	x.commitSteps(s, leader, &acks)
}

// acknowledgements has, for each index, the replies of the members that hold it.
type acknowledgements [maxLogLength][maxProcesses]*packet

// replicationStep delivers a message of the leader. If the receiver had the entries before, its reply goes into acks.
func (x *explorer) replicationStep(s clusterState, leader *nodeState, p *packet, acks *acknowledgements) {
	to := x.member(s, p.To)
	e := x.receive(to, p)
	for _, reply := range e.sent {
		if reply.Kind == MsgAppendEntriesReply && !reply.Reject && lastPrefix(e.next.log) == lastPrefix(to.log) {
			acks[reply.Index][p.To.NodeID-1] = reply
		}
	}
	if e.next != to && len(e.next.log) > 0 {
		x.visit(x.spreadCommit(s.with(e.next), leader), step{who: p.To, what: "gets a message", packet: p})
	}
}

// commitSteps gives the leader the acknowledgements of each index until it commits. The leader then forgets them,
// because they follow from the members' logs, and would only multiply the states.
func (x *explorer) commitSteps(s clusterState, leader *nodeState, acks *acknowledgements) {
	for index := leader.commit + 1; index <= len(leader.log); index++ {
		next := leader
		for _, ack := range acks[index] {
			if ack != nil && next.commit == leader.commit {
				next = x.receive(next, ack).next
			}
		}
		if next.commit > leader.commit {
			next = x.after(next, input{kind: inputForgetAcks})
			x.visit(x.spreadCommit(s.with(next), next), step{who: leader.self, what: "commits"})
		}
	}
}

// spreadCommit delivers the appends that only raise a commit index, if the bounds have instantCommit.
func (x *explorer) spreadCommit(s clusterState, leader *nodeState) clusterState {
	if !x.instantCommit {
		return s
	}
	for _, r := range x.choicesOf(leader).requests {
		to := x.member(s, r.To)
		if r.Kind != MsgAppendEntries || to.commit >= min(leader.commit, len(to.log)) {
			continue
		}
		if next := x.receive(to, r.packet).next; lastPrefix(next.log) == lastPrefix(to.log) {
			s = s.with(next)
		}
	}
	return s
}

// electionSteps lets each voter stand alone, without pre-votes. Any two that can win also stand against each other.
func (x *explorer) electionSteps(s clusterState, nodes []*nodeState) {
	var successful []effect
	for _, n := range nodes {
		if !n.node.promotable() {
			continue
		}
		campaign := x.effectOf(n, input{kind: inputCampaign})
		next := x.collectVotes(s.with(campaign.next), campaign, allProcesses)
		winner := x.member(next, n.self)
		if winner.role != RoleLeader {
			continue
		}
		for _, other := range nodes {
			next = next.with(x.after(other, input{kind: inputFollow, value: uint32(winner.term)}))
		}
		x.visit(next.with(winner), step{who: n.self, what: "is elected"})
		for _, rival := range successful {
			x.contest(s, campaign, rival)
		}
		successful = append(successful, campaign)
	}
}

// contest runs two campaigns in one term, with every choice of the voters that hear a before b. Only two winners make
// a new state, which is a violation.
func (x *explorer) contest(s clusterState, a, b effect) {
	s = s.with(a.next).with(b.next)
	var asked processSet
	for _, p := range a.sent {
		asked |= setOf(p.To)
	}
	for early := range asked + 1 {
		if early&^asked != 0 {
			continue
		}
		next := x.collectVotes(s, a, early)
		next = x.collectVotes(next, b, allProcesses)
		next = x.collectVotes(next, a, asked&^early)
		if x.member(next, a.next.self).role == RoleLeader && x.member(next, b.next.self).role == RoleLeader {
			x.visit(next, step{who: a.next.self, what: "is elected, and so is " + name(b.next.self)})
		}
	}
}

// collectVotes delivers the requests of a campaign to some voters, and their votes to the candidate.
func (x *explorer) collectVotes(s clusterState, campaign effect, voters processSet) clusterState {
	for _, p := range campaign.sent {
		if !voters.has(p.To) {
			continue
		}
		e := x.receive(x.member(s, p.To), p)
		s = s.with(e.next)
		for _, reply := range e.sent {
			if candidate := x.member(s, p.From); !reply.Reject && candidate.role == RoleCandidate {
				s = s.with(x.receive(candidate, reply).next)
			}
		}
	}
	return s
}
