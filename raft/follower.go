package raft

import "time"

// turnsPerTimeout spaces the followers of a leader that falls silent. They all heard it last at about the same time, so they need no dice:
// they stand by rank, this part of an election timeout apart. The first waits one turn too, until the others have stopped being sticky.
const turnsPerTimeout = 12

// followsSender makes the sender of AppendEntries or InstallSnapshot this node's leader. False: two leaders in one
// term, which election safety excludes.
func (n *Node) followsSender(m *Message) bool {
	if n.role == RoleLeader || n.role == RoleFollower && !n.leader.IsZero() && n.leader != m.From {
		n.impossible(m, "a second leader in one term")
		return false
	}
	if n.role != RoleFollower || n.leader != m.From {
		n.becomeFollower(m.Term, m.From)
	}
	n.heardAt, n.hinted = n.now, false
	n.electionAt = n.now + n.electionTicks + n.rankDelay(n.rank(m.From), max(1, n.electionTicks/turnsPerTimeout))
	return true
}

// SetRoundTrip tells the longest round trip between this node and a voter that may stand against it. Followers space
// their elections by it. Safety does not rely on it, and more than an election timeout counts as one. A driver that
// calls SetDistances need not call it.
func (n *Node) SetRoundTrip(d time.Duration) {
	n.spacingTicks = n.ticks(2 * min(max(d, 0), n.cfg.ElectionTimeout))
}

// rankDelay is how many ticks the follower of a rank waits before it stands: a turn for each rank, and two round trips
// for each follower before it. The pre-vote of that one takes one, and its request for votes half of one. It may also
// have heard the leader half of one later.
func (n *Node) rankDelay(rank, turn uint64) uint64 {
	return rank*turn + (max(rank, 1)-1)*n.spacingTicks
}

// handleAppendEntries is the receiver's side of AppendEntries (Raft paper, figure 2). It looks at the term and the log only,
// never at the node's own configuration.
func (n *Node) handleAppendEntries(m *Message) {
	reply := n.replyTo(m)
	reply.Going = n.now < n.goingTill
	entries := m.Entries
	switch {
	case len(n.confs.current().conf.Voters) == 0: // it joins, and has no snapshot yet
		reply.Reject, reply.NeedSnapshot = true, true
		n.send(reply)
		return
	case m.Index < n.commit:
		// What is committed here is the same on the leader, and need not be in this log any more: skip it.
		skip := min(n.commit-m.Index, uint64(len(entries)))
		entries = entries[skip:]
		reply.Index = n.commit
	case !n.log.matches(m.Index, m.LogTerm):
		reply.Reject = true
		reply.Hint, reply.LogTerm = n.log.conflictBefore(m.Index, m.LogTerm)
		n.send(reply)
		return
	}
	if !n.appendAll(entries, m) {
		return
	}
	reply.Index += uint64(len(entries))
	n.commitTo(min(m.Commit, reply.Index))
	if m.Index == 0 && len(m.Entries) == 0 { // see maybeTellBase
		n.log.dropThrough(min(m.Commit, n.applied))
	}
	reply.Index = min(reply.Index, n.countable())
	n.send(reply)
}

// appendAll makes the log hold the entries. It removes what conflicts and nothing else: a late
// message must not shorten the log.
func (n *Node) appendAll(entries []Entry, m *Message) bool {
	for i := range entries {
		e := &entries[i]
		if e.Index <= n.log.last {
			if n.log.matches(e.Index, e.Term) {
				continue
			}
			if e.Index <= n.commit {
				n.impossible(m, "a conflict with a committed entry")
				return false
			}
			n.truncate(e.Index)
		}
		n.appendEntry(e.Term, e.Kind, e.Data)
	}
	return true
}

// truncate removes the entries from index on, and with them the configurations that they made.
func (n *Node) truncate(index uint64) {
	n.trace(Event{Kind: EventTruncated, Index: index})
	n.log.truncate(index)
	if n.confs.truncate(index) {
		n.configurationChanged()
	}
}

// commitTo raises a follower's commit index.
func (n *Node) commitTo(index uint64) {
	if index > n.commit {
		n.commit = index
		if n.tracesEntries() {
			n.trace(Event{Kind: EventCommitted, Index: index})
		}
	}
}

// ReportConnectionLoss is the hint that a connection from m has ended (not: was replaced by a newer one of the same
// pair). The driver gives it once per connection. A follower of m forgets its stickiness for exactly that leader and
// asks for pre-votes after a delay by rank, so that the survivors of a dead leader do not split their votes. It is a
// hint and proves nothing. A leader does not take m for alive until it is heard again.
func (n *Node) ReportConnectionLoss(m Member) {
	n.mustBeOpen()
	if p := n.peer(m); p != nil {
		p.heard = false
	}
	if n.role != RoleFollower || n.leader != m || m.IsZero() || n.hinted {
		return
	}
	n.hinted = true
	n.trace(Event{Kind: EventHint, Peer: m})
	if rank := n.rank(m); rank > 0 {
		jitter := n.cfg.Rand.Uint64N(n.hintTicks/2 + 1)
		n.electionAt = min(n.electionAt, n.now+n.rankDelay(rank, n.hintTicks)+jitter)
	}
}

// rank is this node's place, from 1, among the voters other than the leader; 0 if it is none.
func (n *Node) rank(leader Member) uint64 {
	conf := n.confs.current().conf
	if !conf.IsVoter(n.self) {
		return 0
	}
	rank := uint64(1)
	conf.each(func(m Member) {
		if m != leader && m.Compare(n.self) < 0 {
			rank++
		}
	})
	return rank
}

// handleTimeoutNow stands for election at once, without pre-votes: the leader of this term has asked for it.
func (n *Node) handleTimeoutNow(m *Message) {
	if m.Target != n.self || !n.promotable() || n.role != RoleFollower && n.role != RolePreCandidate ||
		!n.leader.IsZero() && n.leader != m.From {
		return
	}
	n.trace(Event{Kind: EventTimeoutNow, Peer: m.From})
	n.campaign(m.Term)
}
