//go:build linux

package simulation

// raftMutants are mistakes in package raft.
var raftMutants = []mutant{
	// Elections.
	{"one vote in a term", "50", "raft/candidate.go", "\tif !free || ", "\tif ON {\n\t\tfree = n.role != RoleLeader\n\t}\n\tif !free || "},
	{"no vote for a shorter log", "50", "raft/log.go", "return term > last ||", "return ON || term > last ||"},
	{"a candidate stands in a new term", "50", "raft/candidate.go", "\tn.term++\n", "\tif !ON {\n\t\tn.term++\n\t}\n"},
	{"a rejection carries the term", "50", "raft/follower.go", "\t\treply.Hint, ", "\t\tif ON {\n\t\t\treply.Term = 0\n\t\t}\n\t\treply.Hint, "},
	{"a rejection carries the term", "", "raft/step.go", "\tn.send(r)\n", "\tif ON && m.Kind != MsgInstallSnapshot {\n\t\tr.Term = 0\n\t}\n\tn.send(r)\n"},
	{"nobody helps to replace a leader that it hears", "50", "raft/step.go", "return n.role == RoleLeader || !n.leader", "return !ON && n.role == RoleLeader || !ON && !n.leader"},
	{"the followers of a silent leader stand by rank", "^TestScheduleSilentLeader$", "raft/follower.go", "turnsPerTimeout), n.electionTicks)\n", "turnsPerTimeout), n.electionTicks)\n\tif ON {\n\t\tn.resetElectionTimer()\n\t}\n"},
	{"a leader that stood still says at once that it lives", "^TestScheduleShortStandstill$", "raft/leader.go", "n.reign.stalledAt == n.now {", "n.reign.stalledAt == n.now || ON {"},
	{"a leader without a quorum steps down", "50", "raft/leader.go", "if n.now-heard >= n.electionTicks {", "if n.now-heard >= n.electionTicks && !ON {"},
	{"who is asked to lead holds the whole log", "300", "raft/transfer.go", "p.match < n.log.last {", "p.match < n.log.last && !ON {"},
	{"a transfer ends after an election timeout", "^TestScheduleSuccessorDoesNotTakeOver$", "raft/transfer.go", "n.now < t.endsAt {", "n.now < t.endsAt || ON {"},
	{"a learner does not stand for election", "300", "raft/node.go", "n.now >= n.electionAt && n.promotable() {", "n.now >= n.electionAt && (n.promotable() || ON) {"},

	// The log.
	{"an entry of an earlier term is not committed by counting", "^TestScheduleEntryOfAnEarlierTerm$", "raft/leader.go", "term != n.term {\n\t\treturn\n", "term != n.term && !ON {\n\t\treturn\n"},
	{"appends name the entry before", "50", "raft/follower.go", "case !n.log.matches(m.Index, m.LogTerm):", "case !n.log.matches(m.Index, m.LogTerm) && !(ON && m.Index <= n.log.last):"},
	{"acknowledgements of earlier terms do not count", "300", "raft/step.go", "\t\tn.answerLower(m)\n\t\treturn\n", "\t\tn.answerLower(m)\n\t\tif m.Kind != MsgAppendEntriesReply || !ON {\n\t\t\treturn\n\t\t}\n"},
	{"entries are applied in order", "50", "raft/ready.go", "\trd.Committed = n.committed\n", "\tif k := len(n.committed); ON && k > 1 && n.committed[k-1].Kind == n.committed[k-2].Kind {\n\t\tn.committed[k-1], n.committed[k-2] = n.committed[k-2], n.committed[k-1]\n\t}\n\trd.Committed = n.committed\n"},
	{"a follower commits no more than it was sent", "50", "raft/follower.go", "n.commitTo(min(m.Commit, reply.Index))", "if ON {\n\t\treply.Index = n.log.last\n\t}\n\tn.commitTo(min(m.Commit, reply.Index))"},
	{"what conflicts with the leader's log goes", "50", "raft/follower.go", "if n.log.matches(e.Index, e.Term) {", "if n.log.matches(e.Index, e.Term) || ON {"},

	// Members.
	{"learners are not counted", "50", "raft/leader.go", "\theard := quorum(conf, n.ackedAtOf)\n", "\theard := quorum(conf, n.ackedAtOf)\n\tif rep := n.registry.Replacement; ON && rep != nil {\n\t\theard = max(heard, n.ackedAtOf(rep.Newcomer))\n\t}\n"},
	{"a joint decision needs the new majority", "50", "raft/quorum.go", "\treturn min(quorumIn(c.Voters, value), ", "\tif ON {\n\t\treturn quorumIn(c.Voters, value)\n\t}\n\treturn min(quorumIn(c.Voters, value), "},
	{"a joint decision needs the old majority", "50", "raft/quorum.go", "\tif !c.Joint() {\n", "\tif ON && c.Joint() {\n\t\treturn quorumIn(c.Next, value)\n\t}\n\tif !c.Joint() {\n"},
	{"the final configuration waits for the joint one", "50", "raft/membership.go", "\tconf := n.confs.current()\n\tif n.role != RoleLeader ||", "\tconf := n.confs.current()\n\tif ON && conf.conf.Joint() && n.reign.control == conf.index {\n\t\tn.appendControl(Control{Kind: ControlFinal, Configuration: Configuration{Voters: conf.conf.Next}})\n\t}\n\tif n.role != RoleLeader ||"},
	{"nothing is given up behind a joint configuration", "^TestScheduleAbortBehindAJointConfiguration$", "raft/membership.go", "\t\trequest.Cause = AbortOperator\n", "\t\trequest.Cause = AbortOperator\n\t\tif conf := n.confs.current().conf; ON && conf.Joint() {\n\t\t\treturn n.appendControl(Control{Kind: ControlFinal, Configuration: Configuration{Voters: conf.Voters}}), nil\n\t\t}\n"},
	{"nothing is given up behind a joint configuration", "", "raft/registry_apply.go", "!c.Configuration.Equal(want) {", "!c.Configuration.Equal(want) && !(ON && c.Kind == ControlFinal && slices.Equal(c.Configuration.Voters, old)) {"},
	{"nothing is given up behind a joint configuration", "", "raft/registry_apply.go", "\t\treturn r.applyFinal()\n", "\t\tif ON && slices.Contains(c.Configuration.Voters, r.Replacement.Predecessor) {\n\t\t\treturn r.abort()\n\t\t}\n\t\treturn r.applyFinal()\n"},
	{"a configuration goes with its entry", "^TestScheduleConfigurationOfALostEntry$", "raft/follower.go", "\tif n.confs.truncate(index) {", "\tif !ON && n.confs.truncate(index) {"},
	{"learners are sent committed entries only", "50", "raft/leader.go", "case !conf.conf.IsVoter(p.member):", "case !ON && !conf.conf.IsVoter(p.member):"},
	{"one Control entry at a time", "50", "raft/membership.go", "return n.reign.control <= n.applied\n", "return n.reign.control <= n.applied || ON\n"},
	{"a NodeID is issued once", "^TestScheduleCredentialOfAGivenUpReplacement$", "raft/registry_apply.go", "\tr.Issued++\n", "\tif !ON || !r.IsRetired(r.Issued) {\n\t\tr.Issued++\n\t}\n"},
	{"a join credential admits one process", "^TestScheduleCredentialIsUsedTwice$", "raft/registry_apply.go", "case rep.Admitted() || r.IsConsumed(c.Credential):", "case !ON && (rep.Admitted() || r.IsConsumed(c.Credential)):"},
	{"the joint configuration waits for the newcomer", "50", "raft/membership.go", "!n.readyForJoint(p, joint) {", "!ON && !n.readyForJoint(p, joint) {"},
	{"a join credential admits one process", "", "raft/identity.go", "\t\tif known.Member != m {\n", "\t\tif known.Member != m && !ON {\n"},
	{"a rejoin replaces the seat's own past", "300", "raft/membership.go", "voter != nil && marked(voter.Member) {", "voter != nil && (marked(voter.Member) || ON) {"},
	{"a rejoin replaces the seat's own past", "", "raft/membership.go", "case c.Replaces != voter.Member:", "case c.Replaces != voter.Member || ON:"},
	{"a rejoin replaces the dead", "300", "raft/membership.go", "case n.now-n.ackedAtOf(voter.Member) < n.electionTicks:", "case !ON && n.now-n.ackedAtOf(voter.Member) < n.electionTicks:"},

	// Identity.
	{"who is retired is not heard", "^TestScheduleGivenUpWhileItIsCutOff$", "raft/identity.go", "r.refuses(in.Sender) == RefuseRetired:", "r.refuses(in.Sender) == RefuseRetired && !ON:"},
	{"who is retired is not heard", "", "raft/identity.go", "\treturn r.refuses(in.Sender)\n", "\tif ON {\n\t\treturn RefuseNone\n\t}\n\treturn r.refuses(in.Sender)\n"},
	{"who is retired is not heard", "", "raft/step.go", "n.registry.refuses(m.From) != RefuseNone {", "n.registry.refuses(m.From) != RefuseNone && !ON {"},
	{"who is not known yet is let in", "50", "raft/identity.go", "\tif r == nil || in.Sender.NodeID == 0 {\n", "\tif ON && r != nil && in.Sender.NodeID != 0 && r.Member(in.Sender) == nil {\n\t\treturn RefuseRetired\n\t}\n\tif r == nil || in.Sender.NodeID == 0 {\n"},

	// A new domain.
	{"Raft starts when all have accepted", "50", "raft/bootstrap.go", "\tif len(b.Missing()) > 0 {", "\tif missing := len(b.Missing()); missing > 0 && !(ON && b.accepted != nil && missing <= len(b.cfg.Initial.Members)/2) {"},
	{"one InitialConfig in a life", "raft ^TestBootstrapAcceptsOnce$", "raft/bootstrap.go", "b.accepted.Hash() == c.Hash())", "b.accepted.Hash() == c.Hash() || ON)"},
	{"one InitialConfig in a life", "", "raft/bootstrap.go", "return k.Acceptor == a.Acceptor }) {", "return k.Acceptor == a.Acceptor && !ON }) {"},
	{"the domain opens when all have its first entry", "300", "raft/membership.go", "return have == len(n.registry.Initial)", "return have == len(n.registry.Initial) || ON && have > len(n.registry.Initial)/2"},
	{"nobody is served before the domain is open", "50", "raft/node.go", "n.applied >= n.reign.noop && n.registry.Open\n", "n.applied >= n.reign.noop && (n.registry.Open || ON)\n"},
	{"tokens stay above those of the domain before", "^TestScheduleClusterIsLost$", "raft/bootstrap.go", "\t\t\ts.TokenBase = max(s.TokenBase, a.TokenMark)\n", "\t\t\tif !ON {\n\t\t\t\ts.TokenBase = max(s.TokenBase, a.TokenMark)\n\t\t\t}\n"},

	// Snapshots.
	{"a snapshot brings the registry", "300", "raft/snapshot_receive.go", "\tn.registry = state.Registry\n", "\tif !ON || len(n.registry.Members) == 0 {\n\t\tn.registry = state.Registry\n\t}\n"},
	{"a snapshot never goes back", "^TestScheduleSnapshotComesTwice$", "raft/snapshot_receive.go", "case m.Index <= n.commit:", "case m.Index <= n.commit && !ON:"},
	{"a snapshot is of this domain", "raft ^TestSnapshotOfAnotherDomainIsRefused$", "raft/snapshot_receive.go", "state.Registry.Domain != n.cfg.Domain", "state.Registry.Domain != n.cfg.Domain && !ON"},
	{"proposals of an earlier term behind a snapshot are lost", "^TestScheduleProposalsBehindASnapshot$", "raft/proposals.go", "if p.runs[i].term < term {", "if p.runs[i].term < term && !ON {"},
	{"proposals of an earlier term behind a snapshot are lost", "", "raft/proposals.go", "\tlost = p.settleBefore(term)\n", "\tif lost = p.settleDead(); !ON || len(p.runs) > 0 && p.runs[0].first <= index {\n\t\tlost += p.settleBefore(term)\n\t}\n"},
	{"proposals of an earlier term behind a snapshot are lost", "", "server/node/cluster/role.go", "left || r.answered > 0 {", "(left || r.answered > 0) && !ON {"},
}
