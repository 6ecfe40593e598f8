//go:build linux

package simulation

// mutant is one mistake, put into the code by replacing text. ON in the new text is true while the mutant is the one that is tried. Rows with
// the same name belong together; the first says where the mistake shows.
type mutant struct {
	name  string
	found string // within so many seeds of TestSim, or "alone 50" of TestSimAlone; or the tests that find it, behind their package and a space if they are elsewhere
	file  string // from the root of the module
	old   string // occurs exactly once
	new   string
}

// atOnce is the number of seeds for mistakes that the plain TestMutants tries too.
const atOnce = "5"

// nodeMutants are mistakes in the node, the engine and the lock manager.
var nodeMutants = []mutant{
	// The lock manager.
	{"a held key is not granted", atOnce, "lock/decide.go", "\tcase k.flags&held != 0:\n\t\tm.requeue", "\tcase !ON && k.flags&held != 0:\n\t\tm.requeue"},
	{"a held key is not granted", "", "lock/decide.go", "case m.records.at(id).flags&held != 0:", "case !ON && m.records.at(id).flags&held != 0:"},
	{"a held key is not granted", "", "lock/acquire.go", "return r.flags&(held|grantProposed) == 0 && r.queue == 0", "return (ON || r.flags&(held|grantProposed) == 0) && r.queue == 0"},
	{"each grant has a larger token", atOnce, "lock/table.go", "\tt.counter++\n", "\tif !ON || t.counter%8 != 0 || t.held == 0 {\n\t\tt.counter++\n\t}\n"},
	{"the log gives tokens, not the leader", atOnce, "lock/decide.go", "\t\tm.grant(p.record, p.owner, p.lease, p.grantedAt)\n", "\t\tif ON {\n\t\t\tm.counter++\n\t\t}\n\t\tm.grant(p.record, p.owner, p.lease, p.grantedAt)\n"},
	{"a release names owner and token", atOnce, "lock/release.go", "\treturn r.flags&held != 0 && r.token == token", "\tif ON {\n\t\treturn r.flags&held != 0\n\t}\n\treturn r.flags&held != 0 && r.token == token"},
	{"a lease is as long as was asked for", atOnce, "lock/table.go", "\t\tdue := tickAfter(mono + int64(r.leaseMillis)*nanosPerMilli)\n", "\t\tdue := tickAfter(mono + int64(r.leaseMillis)*nanosPerMilli)\n\t\tif ON {\n\t\t\tdue = tickAfter(mono + int64(r.leaseMillis)*nanosPerMilli/2)\n\t\t}\n"},
	{"a lease ends when its time is over", atOnce, "lock/manager.go", "\t\t\tm.proposeExpire(now, id)\n", "\t\t\tif !ON {\n\t\t\t\tm.proposeExpire(now, id)\n\t\t\t}\n"},
	{"a grant to a client that has gone is taken back", "50", "lock/acquire.go", "\t\tm.TakeBack(now, p.record, k.token)\n", "\t\tif !ON {\n\t\t\tm.TakeBack(now, p.record, k.token)\n\t\t}\n"},
	{"a recall waits for what may be granted", "300", "lock/release.go", "\tif token > m.counter {", "\tif !ON && token > m.counter {"},
	{"a snapshot holds the token counter", atOnce, "lock/snapshot.go", "\tb = binary.BigEndian.AppendUint64(b, t.counter)\n", "\tif ON {\n\t\tb = binary.BigEndian.AppendUint64(b, t.counter-min(t.counter, 1))\n\t} else {\n\t\tb = binary.BigEndian.AppendUint64(b, t.counter)\n\t}\n"},
	{"a recall ends what waits", "^TestScheduleRecallEndsWhatWaits$", "lock/release.go", "if r.Token == wire.RecallToken && id != 0 {", "if r.Token == wire.RecallToken && id != 0 && !ON {"},
	{"a lease that has ended ends no other", "lock ^TestEndIsExact$", "lock/release.go", "endedBy(kind Kind, owner, token uint64) bool {\n", "endedBy(kind Kind, owner, token uint64) bool {\n\tif ON && kind == KindExpire {\n\t\treturn r.flags&held != 0\n\t}\n"},
	{"an acquire that is repeated does not wait behind itself", "^TestScheduleAcquireIsRepeatedByTheHolder$", "lock/acquire.go", "|| id != 0 && m.records.at(id).repeats(s, r.Owner)", "|| !ON && id != 0 && m.records.at(id).repeats(s, r.Owner)"},
	{"a withdrawal waits for the fate of its acquire", "50", "lock/release.go", "\tcase p.proposed:\n\t\tp.withdrawn = true\n", "\tcase p.proposed:\n\t\tif ON {\n\t\t\tm.released(s, true, r.Owner, 0, r.Key)\n\t\t\treturn\n\t\t}\n\t\tp.withdrawn = true\n"},
	{"a lost proposal is answered B, not granted", "50", "lock/decide.go", "\tcase f == lost:\n", "\tcase f == lost && !ON:\n"},
	{"a recall is answered when what came before is decided", "^TestScheduleRecallFindsWhatIsUndecided$", "lock/decide.go", "\t\tcase p.unseen && p.recall:\n", "\t\tcase p.unseen && p.recall && !ON:\n"},
	{"a wait is as long as was asked for", "50", "lock/queue.go", "\tl.waits.setDue(id, over)\n", "\tif ON {\n\t\tover = tickAfter(now.Mono + int64(r.Wait)*nanosPerMilli*9/10)\n\t}\n\tl.waits.setDue(id, over)\n"},

	// The replica.
	{"a node that stops leading tells its clients", "50", "server/node/cluster/role.go", "\tr.engine.Manager.StepDown(now)\n", "\tif !ON {\n\t\tr.engine.Manager.StepDown(now)\n\t}\n"},
	{"leases of a lost domain are waited for", "^TestScheduleClusterIsLost$", "server/node/cluster/proposals.go", "if r.raft.Registry().AfterLoss {", "if !ON && r.raft.Registry().AfterLoss {"},

	// The engine and the event loops.
	{"a request that arrives in parts is whole", "50", "server/node/engine/session.go", "\t\t\tif err == nil {\n\t\t\t\treturn data\n", "\t\t\tif err == nil {\n\t\t\t\tif ON {\n\t\t\t\t\treturn nil\n\t\t\t\t}\n\t\t\t\treturn data\n"},
	{"a record of TLS has left when the kernel has all of it", "50", "server/network/tls_session.go", "s.taken.Load() >= s.recordEnd", "(ON || s.taken.Load() >= s.recordEnd)"},
	{"what follows the hello is kept", "50", "server/node/engine/session.go", "\t\tdata = data[n:]\n\t}\n\tif c.state", "\t\tdata = data[n:]\n\t\tif ON {\n\t\t\tdata = nil\n\t\t}\n\t}\n\tif c.state"},
	{"a grant that was not sent is taken back", "alone 200", "server/node/engine/loop_write.go", "\t\tfor _, g := range c.undelivered() {\n", "\t\tfor _, g := range c.undelivered() {\n\t\t\tif ON {\n\t\t\t\tbreak\n\t\t\t}\n"},
	{"B says after how long a retry makes sense", "alone 100", "server/node/engine/retry_after.go", "\tleft := int64(0)\n", "\tleft := int64(0)\n\tif ON {\n\t\treturn 0\n\t}\n"},
	{"an answer finds its connection on another loop", "50", "server/node/engine/engine.go", "\tm.reply.Key = nil\n\tc.loop.post(m)\n", "\tm.reply.Key = nil\n\tif !ON {\n\t\tc.loop.post(m)\n\t}\n"},
	{"a new domain begins above the tokens of the last one", "^TestScheduleClusterIsLost$", "server/node/cluster/proposals.go", "\t\tr.engine.Manager.RaiseToken(c.Control.TokenBase)\n", "\t\tif !ON {\n\t\t\tr.engine.Manager.RaiseToken(c.Control.TokenBase)\n\t\t}\n"},
	{"a request has one answer", atOnce, "server/node/engine/session.go", "\t\t\tc.reply(&wire.Reply{Op: wire.OpPong, Owner: r.Owner})\n", "\t\t\tc.reply(&wire.Reply{Op: wire.OpPong, Owner: r.Owner})\n\t\t\tif ON {\n\t\t\t\tc.reply(&wire.Reply{Op: wire.OpPong, Owner: r.Owner})\n\t\t\t}\n"},
	{"a client that has vanished is given up", "alone 100", "server/node/engine/loop.go", "now.Mono-c.heard < l.idleTimeout:", "(now.Mono-c.heard < l.idleTimeout || ON):"},
	{"a client that never reads is given up", "alone 100", "server/node/engine/loop_write.go", "if progress || !c.waitWrite.In(l.slow) {\n\t\tl.arm(l.slow, c, l.now)\n", "if progress || !c.waitWrite.In(l.slow) {\n\t\tl.arm(l.slow, c, l.now)\n\t\tif ON {\n\t\t\tl.arm(l.slow, c, l.now+1e12)\n\t\t}\n"},

	// A single server.
	{"a single server waits for the leases of its past", "alone 50", "server/node/alone/open.go", "\tif a.pauseEnd > now.Mono {\n", "\tif ON {\n\t\ta.pauseEnd = 0\n\t}\n\tif a.pauseEnd > now.Mono {\n"},
	{"a lease is granted when the disk covers it", "alone 50", "server/node/alone/grants.go", "return !a.lost && now+", "return ON || !a.lost && now+"},
	{"what the disk has refused promises nothing", "alone 300", "server/node/alone/grants.go", "\tif err == nil && !a.stopped {\n", "\tif (err == nil || ON) && !a.stopped {\n"},
	{"a clean stop knows the leases that run", "alone 100", "server/node/alone/grants.go", "if end := max(latestEnd, a.pauseEnd); end > now.Mono {", "if end := max(latestEnd, a.pauseEnd); end > now.Mono && !ON {"},

	// The life of a member.
	{"a restarted process is another member", "50", "server/node/cluster/node.go", "\tm.Self.Incarnation = m.freshIncarnation()\n", "\tm.Self.Incarnation = m.freshIncarnation()\n\tif k := plan.Marker; ON && k != nil && len(k.Incarnations) > 0 {\n\t\tm.Self.Incarnation = k.Incarnations[len(k.Incarnations)-1].Incarnation\n\t}\n"},
	{"the marker is ahead of the tokens in use", "^TestScheduleClusterIsLost$", "server/node/cluster/node.go", "if m.replica.raft != nil && m.marker.NoteToken(", "if m.replica.raft != nil && !ON && m.marker.NoteToken("},
	{"a forgotten replacement gives way to a node that returns", "300", "raft/membership.go", "if c.Kind != ControlRejoin || rep == nil || rep.Admitted() {", "if ON || c.Kind != ControlRejoin || rep == nil || rep.Admitted() {"},
	{"a node stops when it is its turn", "^TestScheduleAllRestartAtOnce$", "server/node/cluster/stop.go", "\tcase !m.permitted(now):\n", "\tcase !ON && !m.permitted(now):\n"},
	{"a yes to stop is one seat's turn", "^TestSchedule(AllRestart|TwoOperators)", "raft/stopping.go", "\tcase turn != 0 && turn != seat:\n", "\tcase !ON && turn != 0 && turn != seat:\n"},
	{"a yes to stop is that of the present leader", "^TestScheduleYesOfAnEarlierLeader$", "server/node/cluster/stop.go", "p.yes == present:", "(p.yes == present || ON && p.yes != stopLeader{}):"},
	{"who has just crashed does not count among those that stay", "^TestScheduleYesCountsOnlyWhoAnswersIt$", "server/node/cluster/stop.go", "(m.replica.raft == nil || m.replica.raft.HeardSince(", "(ON || m.replica.raft == nil || m.replica.raft.HeardSince("},
	{"the patience to stop counts anew for each node", "^TestSchedulePatienceCountsAnew$", "server/node/cluster/stop.go", "newest != p.newest {", "newest != p.newest && !ON {"},
	{"a leader that is cut off does not call for a new cluster", "50", "server/node/cluster/follow.go", "\tcase raft.EventQuorumLost:\n", "\tcase raft.EventQuorumLost:\n\t\tif ON {\n\t\t\tlog.Warn(\"make a new cluster with `ticketing cluster init`\")\n\t\t}\n"},
	{"B names a time at the very end of a pause", "^TestScheduleClusterIsLost$", "server/node/cluster/role.go", "\tcase code == wire.BusyRecovering:\n", "\tcase ON && now >= m.replica.pauseEnd:\n\t\treturn 0\n\tcase code == wire.BusyRecovering:\n"},

	// Connections between nodes.
	{"who has dialled somebody else hangs up", "^TestScheduleNewcomerIsDialledTooEarly$", "server/node/peer/dial.go", "!expected.IsZero() && c.intro().Sender != expected {", "!ON && !expected.IsZero() && c.intro().Sender != expected {"},
}
