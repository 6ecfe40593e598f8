//go:build linux

package simulation

// fixedMutants bring back faults that this server has had: what "Fixed" in CHANGELOG.md tells of running nodes, and no other table has.
var fixedMutants = []mutant{
	// Clients and their connections.
	{"a v0 client that was sent elsewhere leaves no answers behind", "^TestScheduleLateAnswersOfV0$", "server/node/engine/leadership.go", "\tl.count(0, -l.late)\n", "\tif !ON {\n\t\tl.count(0, -l.late)\n\t}\n"},
	{"timers wait until all that is ready is read", "^TestScheduleReleasesBehindOthers$", "server/node/engine/loop.go", "if last && !l.stalled", "if (last || ON) && !l.stalled"},
	{"what arrived during a stall is read first", "^TestScheduleReleasesBehindOthers$", "server/node/engine/loop.go", "case now > l.planned+StallGap:", "case now > l.planned+StallGap && !ON:"},
	{"a token that is taken out of the list ends its connections", "^TestScheduleTokenIsTakenAway$", "server/node/engine/engine.go", "e.proofs[i].revokeAt {", "e.proofs[i].revokeAt && !ON {"},
	{"another reload gives an old token no more time", "^TestScheduleTokenIsTakenAway$", "server/node/engine/engine.go", "p.revokeAt == Never {", "p.revokeAt == Never || ON {"},
	{"a burst of replies is written before it is judged", "server/node/engine ^TestBurstOfReplies$", "server/node/engine/outbox.go", "c.out.overfull = true", "c.out.overfull, c.doomed = true, c.doomed || ON"},
	{"half-open connections make room for clients", "^TestScheduleHalfOpenClients$", "server/node/engine/admission.go", "\tswitch {\n\tcase victim == nil:\n", "\tif ON && victim != nil && victim != c {\n\t\te.handshakes.Leave(c)\n\t\te.handshakes.Enter(victim, victim.Remote.Addr(), false, false)\n\t\tvictim = c\n\t}\n\tswitch {\n\tcase victim == nil:\n"},
	{"a second withdrawal does not wait", "^TestScheduleWithdrawalOfWhatIsUndecided$", "lock/queue.go", "\twithdrawn    bool ", "\twithdrawals  int\n\twithdrawn    bool "},
	{"a second withdrawal does not wait", "", "lock/release.go", "\tcase p.withdrawn:\n", "\tcase p.withdrawn && ON:\n\t\tp.withdrawals++\n\t\treturn\n\tcase p.withdrawn:\n"},
	{"a second withdrawal does not wait", "", "lock/acquire.go", "\tif p.withdrawn {\n", "\tfor range p.withdrawals {\n\t\tm.released(p.session, false, p.owner, 0, m.keyOf(m.records.at(p.record)))\n\t}\n\tif p.withdrawn {\n"},
	{"the releases of a connection that wait are bounded", "^TestScheduleReleasesWithoutNumber$", "lock/session.go", "behind < maxBehind", "behind < maxBehind || ON"},
	{"who has to make room is not read any more", "^TestScheduleTokenIsTakenAway$", "server/node/engine/session.go", "|| c.session == 0 {", "|| c.session == 0 && !ON {"},
	{"a grant that is taken back after a stall is not sent", "^TestScheduleGrantsOfAFrozenBatch$", "server/node/engine/engine.go", "m.do = func() { l.end(c, true) }", "if ON {\n\t\t\t\t\te.Manager.TakeBack(now, m.reply.Ref, m.reply.Token)\n\t\t\t\t}\n\t\t\t\tm.do = func() { l.end(c, true) }"},
	{"a v0 release waits for the acquire before it", "^TestSchedulePairOfV0$", "server/node/engine/legacy.go", "&& e.Manager.Unhindered(c.session", "&& !ON && e.Manager.Unhindered(c.session"},
	{"v0 answers that wait are bounded", "^TestScheduleLateAnswersOfV0$", "server/node/engine/legacy.go", "if l.all.late > e.cfg.Limits.Waiters", "if !ON && l.all.late > e.cfg.Limits.Waiters"},

	{"who guesses at locks of others shows in the log", "^TestScheduleGuesses$", "lock/release.go", "token >= k.token {", "token >= k.token && !ON {"},
	{"v0 grants are remembered of a bounded number", "server/node/engine ^TestLegacyMemoryOfAllSessionsIsBounded$", "server/node/engine/legacy_memory.go", "l.all.grants < mostOfAll", "(ON || l.all.grants < mostOfAll)"},

	// A single server.
	{"a state file that is gone covers no grant", "^TestScheduleStateDirectoryIsRemoved$", "server/node/alone/grants.go", "\ta.lost = true\n", "\ta.lost = !ON\n"},
	{"the state file has its room from the start", "^TestScheduleSingleServerWithAFullDisk$", "server/system/state_file.go", "\tif f.allocated {", "\tif f.allocated && !ON {"},
	{"a write leaves the last slot as it is", "^TestScheduleStateFileIsTorn$", "server/system/state_file.go", "\t\t\tf.next = 1 - f.next\n", "\t\t\tif !ON {\n\t\t\t\tf.next = 1 - f.next\n\t\t\t}\n"},
	{"a lease that began late is not promised", "^TestScheduleCrashBehindAFrozenBatch$", "server/node/alone/alone.go", "return !a.outlives(", "return ON || !a.outlives("},
	{"after a crash a single server waits for the leases as they were", "alone 50", "server/node/alone/grants.go", "\tr.Reserved = max(r.Reserved, ", "\tif ON && r.Horizon > a.recorded.Horizon {\n\t\tr.Horizon = max(r.Horizon, now+millis(roundUpLease(a.wantMillis))+horizonReach)\n\t}\n\tr.Reserved = max(r.Reserved, "},

	{"a single server says that its disk fails", "^TestScheduleStateDirectoryIsRemoved$", "server/node/alone/grants.go", "\tcase a.writes.Failure != nil:\n\t\treturn engine", "\tcase a.writes.Failure != nil && !ON:\n\t\treturn engine"},
	{"a last record that is not written is reported", "server/node/alone ^TestFinalThatIsNotWritten$", "server/node/alone/alone.go", "a.writes.Failure); err == nil {", "a.writes.Failure); err == nil || ON {"},

	// The life of a member.
	{"a node waits for a disk that refuses its marker", "^TestScheduleMarkerCannotBeWritten$", "server/node/cluster/node.go", "case errors.Is(err, restart.ErrLasting) &&", "case (errors.Is(err, restart.ErrLasting) || ON && err != nil) &&"},
	{"the marker is written once a minute at least", "^TestScheduleMarkerOfARunningNode$", "server/node/cluster/node.go", "StartAt >= markerPeriod {", "StartAt >= markerPeriod && !ON {"},
	{"a node says that its marker cannot be written", "^TestScheduleMarkerOfARunningNode$", "server/node/cluster/node.go", "if m.writes.Failure != nil && (why", "if !ON && m.writes.Failure != nil && (why"},
	{"a first node that restarts is named by the others", "^TestScheduleFirstNodeRestarts", "server/node/cluster/peers.go", "|| m.restarted == seat {", "|| m.restarted == seat || ON {"},
	{"another process in a seat of the new domain is refused", "^TestScheduleFirstNodeRestarts", "server/node/cluster/peers.go", "&& m.Boot.Excludes(in.Sender):", "&& m.Boot.Excludes(in.Sender) && !ON:"},
	{"a burned domain ends all of its nodes", "^TestScheduleBurnedDomain$", "server/node/cluster/follow.go", "\tm.logReplacement(c.Control, &c.Outcome)\n", "\tm.logReplacement(c.Control, &c.Outcome)\n\tif ON && c.Control.Kind == raft.ControlBurn {\n\t\tm.neverOpened(nil)\n\t}\n"},
	{"a learner that was given up asks again", "^TestScheduleGivenUpBeforeItHeard$", "server/node/cluster/join.go", "raft.Reason(reply.Reason) == raft.ReasonIncarnationKnown:", "raft.Reason(reply.Reason) == raft.ReasonIncarnationKnown && !ON:"},
	{"a node of an open domain is patient", "^TestScheduleMarkerOfADomainThatHadJustOpened$", "server/node/cluster/join.go", "\t\tm.sawOpen = true\n", "\t\tm.sawOpen = !ON\n"},
	{"a node that knows no member ends", "^TestScheduleNobodyToAsk$", "server/node/cluster/plan.go", "if len(d.LookAt) == 0 {", "if len(d.LookAt) == 0 && !ON {"},
	{"a silent member takes little time from who returns", "^TestScheduleReturnBesideSilentNodes$", "server/node/cluster/join.go", "askPatience*q.pause,", "map[bool]time.Duration{false: askPatience * q.pause, true: 5 * time.Second}[ON],"},
	{"two that have drained let the third in", "^TestScheduleTwoHaveDrained$", "server/node/cluster/stop.go", "if p.handedIn == 0 ||", "if ON || p.handedIn == 0 ||"},
	{"who returns asks the leader first", "^TestScheduleReturnBesideSilentNodes$", "server/node/cluster/join.go", "if q.leader != \"\" {", "if q.leader != \"\" && !ON {"},
	{"who catches up is not ready", "50", "server/node/cluster/node.go", "case (m.Plan.Mode != Bootstrap", "case !ON && (m.Plan.Mode != Bootstrap"},
	{"a lost majority is named during the pause", "^TestScheduleMajorityIsLostDuringThePause$", "server/node/cluster/role.go", "&& r.leaderless(now):", "&& r.leaderless(now) && (!ON || now >= r.pauseEnd):"},
	{"who has been away for long is not waited for", "^TestScheduleStopBesideANodeThatIsAway$", "raft/stopping.go", "if !majority(conf, stays) {", "if !majority(conf, stays) || ON && !missing.IsZero() {"},
	{"the clock of a leader keeps nobody out", "^TestScheduleClockOfALeader$", "raft/ready.go", "\t\tn.noteRejoin(control.Seat)\n", "\t\tn.noteRejoin(control.Seat)\n\t\tif ON {\n\t\t\tp := n.paces[control.Seat]\n\t\t\tp.wall = control.WallMillis\n\t\t\tn.paces[control.Seat] = p\n\t\t}\n"},
	{"the clock of a leader keeps nobody out", "", "raft/pace.go", "type pace struct {\n", "type pace struct {\n\twall int64\n"},
	{"the clock of a leader keeps nobody out", "", "raft/pace.go", "\treturn time.Duration(max(p.last", "\tif ON && p.pause > 0 {\n\t\tpause := time.Duration(p.pause) * n.cfg.Tick\n\t\tif left := pause - time.Duration(n.wallMillis-p.wall)*time.Millisecond; left < pause+maxRejoinPause {\n\t\t\treturn max(left, 0)\n\t\t}\n\t\treturn 0\n\t}\n\treturn time.Duration(max(p.last"},

	{"who waits to stop does not say so each second", "^TestScheduleEverybodyStops$", "server/node/cluster/stop.go", "if p.saidAt != 0 && whom", "if !ON && p.saidAt != 0 && whom"},
	{"whose turn it is to stop outlives its leader", "^TestScheduleTurnOutlivesItsLeader$", "raft/stopping.go", "return p != nil && p.going &&", "return !ON && p != nil && p.going &&"},
	{"a turn to stop counts when its node has heard of it", "^TestScheduleTurnThatItsNodeDidNotHear$", "server/node/cluster/stop.go", "\t\t\tanswer(no)\n", "\t\t\tanswer(map[bool]*wire.ControlReply{false: no, true: yes}[ON])\n"},

	// Commands, and the log that holds them.
	{"a release passes a full queue", "^TestScheduleOverload$", "server/node/cluster/replica.go", "if c.Paced || c.Kind == lock.KindRelease &&", "if c.Paced || !ON && c.Kind == lock.KindRelease &&"},
	{"the end of a lease passes a full queue", "^TestScheduleOverload$", "server/node/cluster/replica.go", "\t\terr = r.raft.ProposeFreeing(r.scratch, c.Paced)\n", "\t\tif ON && c.Paced {\n\t\t\terr = r.raft.Propose(r.scratch)\n\t\t} else {\n\t\t\terr = r.raft.ProposeFreeing(r.scratch, c.Paced)\n\t\t}\n"},
	{"a damaged snapshot is not taken up", "^TestScheduleDamagedSnapshot$", "server/node/cluster/snapshot.go", "func (s *restore) intact(err error) error {\n", "func (s *restore) intact(err error) error {\n\tif ON {\n\t\treturn nil\n\t}\n"},
	{"who is handed leadership during a snapshot leads behind it", "^TestScheduleTransferDuringASnapshot$", "raft/snapshot_send.go", "\t\tn.maybeTimeoutNow(p)\n", "\t\tif !ON {\n\t\t\tn.maybeTimeoutNow(p)\n\t\t}\n"},
	{"a snapshot is taken up as it arrives", "server/node/cluster ^TestASnapshotIsReadAsItArrives$", "server/node/cluster/snapshot.go", "\ttable *lock.Restored\n", "\ttable *lock.Restored\n\tlate  []byte\n"},
	{"a snapshot is taken up as it arrives", "", "server/node/cluster/snapshot.go", "\treturn s.intact(s.table.Add(data[own:]))\n", "\tif ON {\n\t\ts.late = append(s.late, data[own:]...)\n\t\treturn nil\n\t}\n\treturn s.intact(s.table.Add(data[own:]))\n"},
	{"a snapshot is taken up as it arrives", "", "server/node/cluster/snapshot.go", "func (s *restore) Install() error {\n", "func (s *restore) Install() error {\n\tif err := s.intact(s.table.Add(s.late)); err != nil {\n\t\treturn err\n\t}\n"},
	{"who falls behind for a moment gets no snapshot", "^TestScheduleBehindForAMoment$", "raft/snapshot_send.go", "if !p.snapshots.retain && (", "if !p.snapshots.retain && (ON || "},

	// Connections between nodes.
	{"what a new connection has to say leaves at once", "^TestScheduleThreadsMeetOnANewConnection$", "server/node/peer/stream.go", "\tl.Sockets.Add(s.Fd, ports.Readable)\n", "\tif ON {\n\t\tl.Do(func() {\n\t\t\ts.writing = true\n\t\t\tl.Sockets.Add(s.Fd, ports.Readable)\n\t\t\ts.writing = false\n\t\t})\n\t\treturn s\n\t}\n\tl.Sockets.Add(s.Fd, ports.Readable)\n"},
	{"terms are remembered of a bounded number of processes", "server/node/cluster ^TestTermsShownAreBounded$", "server/node/cluster/peers.go", "if len(m.shown) >= mostShown {", "if len(m.shown) >= mostShown && !ON {"},
	{"half-open connections make room for nodes", "^TestScheduleHalfOpenNodes$", "server/node/peer/accept.go", "\t\tvictim.end(now, nil)\n", "\t\tif ON && victim != c {\n\t\t\tt.places.Leave(c)\n\t\t\tt.places.Enter(victim, victim.intro().remote.Addr(), false, false)\n\t\t\tvictim = c\n\t\t}\n\t\tvictim.end(now, nil)\n"},
	{"members have places of their own", "^TestScheduleHalfOpenNodes$", "server/node/ports/places.go", "if near && (", "if near && !ON && ("},
	{"strangers with the cluster secret are bounded", "^TestScheduleStrangersWithTheSecret$", "server/node/peer/accept.go", "known || strangers < mostStrangers", "known || ON || strangers < mostStrangers"},
	{"the next address of a name is tried", "^TestScheduleNameForAllNodes$", "server/node/peer/call.go", "\t\tc.carried = conn\n", "\t\tif c.carried = conn; ON {\n\t\t\tc.end(now, conn, err)\n\t\t\treturn\n\t\t}\n"},
	{"who speaks plaintext hears that TLS is spoken", "^TestScheduleNodeWithoutTLS$", "server/node/peer/conn.go", "c.shake.refuse(Refusal{Reason: raft.RefuseTLS, Text: TLSAdvice})", "if !ON {\n\t\t\t\tc.shake.refuse(Refusal{Reason: raft.RefuseTLS, Text: TLSAdvice})\n\t\t\t}"},
	{"who is refused hears why", "^TestScheduleGivenUpWhileItIsCutOff$", "server/node/peer/conn.go", "\tc.shake.refuse(why)\n\tc.lastWord(now)\n", "\tif c.shake.refuse(why); ON {\n\t\tc.end(now, nil)\n\t\treturn\n\t}\n\tc.lastWord(now)\n"},
	{"nodes find each other soon after a cut", "^TestSchedulePathHealsAfterLong$", "server/network/peer_port.go", "\tPeerUnackedMillis = 2_000\n", ""},
	{"nodes find each other soon after a cut", "", "server/network/peer_port.go", "\n// OpenPeerPort ", "\n// PeerUnackedMillis is what it was.\nvar PeerUnackedMillis = map[bool]int{false: 2_000, true: 20_000}[ON]\n\n// OpenPeerPort "},

	// The admin port, the log and commands, which the simulation does not run.
	{"a flood of the admin port closes its own connections", "server/admin ^TestAFloodEvictsItsOwnConnections$", "server/admin/places.go", "return count[c.host] == most", "return ON || count[c.host] == most"},
	{"admin requests that wait make room for probes", "server/admin ^TestConnectionsThatWaitMakeRoom$", "server/admin/places.go", "\tp.open[i].Conn.Close()\n", "\tif ON {\n\t\ti = len(p.open) - 1\n\t}\n\tp.open[i].Conn.Close()\n"},
	{"/keys shows owners only with the admin token", "server/admin ^TestKeyFields$", "server/admin/keys.go", "if showGrants {", "if showGrants || ON {"},
	{"/status shows the last token only with the admin token", "server/admin ^TestStatus$", "server/admin/endpoint.go", "if !e.access.proved(r) {", "if !e.access.proved(r) && !ON {"},
	{"/keys of a follower shows no number of waiters", "server/admin ^TestKeyFields$", "server/admin/keys.go", "if at.Serves {", "if at.Serves || ON {"},
	{"a TLS handshake that is given up is not logged", "server ^TestTLSHandshakeThatIsGivenUp$", "server/network/client_port.go", "case errors.Is(err, ports.ErrHungUp):", "case errors.Is(err, ports.ErrHungUp) && !ON:"},
	{"lines that a slow log drops are counted", "server/system ^TestLogNeverBlocks$", "server/system/logging.go", "&& b.put(line) {", "&& (b.put(line) || ON) {"},
	{"the log says at the end what it left out", "server/system ^TestLogLeavesRepeatsOut$", "server/system/logging.go", "\t\tb.tellLeftOut(k)\n", "\t\tif !ON {\n\t\t\tb.tellLeftOut(k)\n\t\t}\n"},
	{"a new cluster is advised only if all nodes answered", "server/control ^TestControlTellsWhyNobodyLeads$", "server/control/error.go", "case len(answers) < len(problems):", "case len(answers) < len(problems) && !ON:"},
}
