package succession

// `ticketing cluster bootstrap --start-over` ends a cluster, and starts another one in its place. It needs no promise
// of the operator, because the credential goes only to processes that have never been in a Raft, and whose homes could
// refound the old cluster. While those processes live, the old cluster has no quorum and can get no successor. The new
// cluster opens only when all of them have given up their homes, so the old one never returns.

import "slices"

// judgeStartOver is Judge for a bootstrap that ends the cluster which it finds. The same checks come before the old
// processes are ended, and before the new ones get the credential.
func (b *Bootstrap) judgeStartOver(s *Survey) Verdict {
	isOwn := func(r *Report) bool { return r.InRaft && r.Domain == b.founded }
	if slices.ContainsFunc(s.reports(), isOwn) {
		return Verdict{Step: Runs, Domain: b.founded}
	}
	if why := b.firstSeat(s, silence); why != "" {
		return Verdict{Step: Silent, Why: why}
	}
	if why := b.firstSeat(s, cannotStartOver); why != "" {
		return Verdict{Step: Refuse, Why: why}
	}
	if why := b.firstSeat(s, b.misplacement); why != "" {
		return Verdict{Step: Refuse, Why: why}
	}
	if why := b.firstSeat(s, s.underWay); why != "" {
		return Verdict{Step: Wait, Why: why}
	}
	if !s.homesSuffice(b.Peers) {
		return s.judgeMissingHomes()
	}
	if why := b.firstSeat(s, s.otherLeader); why != "" {
		return Verdict{Step: Wait, Why: why}
	}
	if why := b.firstSeat(s, (*Answer).whyUnavailable); why != "" {
		return Verdict{Step: Wait, Why: why}
	}
	v := b.judgeProcesses(s)
	if v.Step == Start && s.signOfLife() != nil { // A node that is dropped may take a moment to miss the others.
		return Verdict{Step: Wait, Why: "the old cluster has not ended yet: wait"}
	}
	v.MaxLeaseMillis = s.newest().knownMaxLease()
	return v
}

// cannotStartOver objects to a node that would not restart when it is asked to.
func cannotStartOver(a *Answer) string {
	switch {
	case a.Older || a.Report.Outlook == nil:
		return "runs an older version: upgrade all nodes first"
	case !a.Report.Standing.Waits:
		return "does not have TICKETING_WHEN_EMPTY=wait: give all nodes that setting, with TICKETING_SEAT and " +
			"TICKETING_PEERS, and restart them one after another"
	}
	return ""
}

// otherLeader objects if a listed node is in a running cluster other than the one whose homes were counted.
func (s *Survey) otherLeader(a *Answer) string {
	if !a.Report.HearsLeader || a.Report.isIn(s.Roster()) {
		return ""
	}
	return "is in another running cluster than the other seats: correct TICKETING_PEERS"
}

// judgeMissingHomes says what to do if the listed seats could not refound the old cluster.
func (s *Survey) judgeMissingHomes() Verdict {
	hasState := func(r *Report) bool { return r.Standing != nil && r.Standing.HasState }
	switch {
	case s.signOfLife() != nil: // A replacement may be about to finish.
		return Verdict{Step: Wait, Why: "the old cluster could go on without the listed seats: list a majority of " +
			"its nodes, or all of them unless they have TICKETING_AFTER_LOSS=refound-majority, and let any " +
			"replacement finish"}
	case slices.ContainsFunc(s.reports(), hasState):
		return Verdict{Step: Refuse, Why: "too few of the listed seats have their state directory of the old " +
			"cluster: if that cluster runs nowhere else, run `ticketing cluster bootstrap --after-loss`"}
	}
	return Verdict{Step: Refuse, Why: "all seats are empty, so there is no cluster to end: run `ticketing cluster " +
		"bootstrap` without --start-over"}
}
