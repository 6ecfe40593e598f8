package interop

import (
	"slices"
	"strconv"
	"time"

	"ticketing.internal/wire"
)

// askFeatures returns the words that the client names in its answer to `features`.
func askFeatures(tr *trial) []string {
	tr.start(tr.host())
	tr.write("features f")
	tr.write("release f") // This is answered even by a client that ignores the first line.
	if words := tr.hear(testTime).words; len(words) > 1 && words[1] == "features" {
		return words[2:]
	}
	return nil
}

// featureCases are the cases for the features that a client has named.
func featureCases(features []string) (cases []trialCase) {
	if slices.Contains(features, "limit") {
		cases = append(cases, trialCase{"a lead with a limit", limitedLeader})
		cases = append(cases, trialCase{"a lost lead with a limit", lostLimitedLeader})
	}
	if slices.Contains(features, "leave") {
		cases = append(cases, trialCase{"a lead that is left to its lease", leftLeader})
		cases = append(cases, trialCase{"a lead that is left during an extension", leftWhileExtending})
	}
	return cases
}

// leadLimit lies beyond the first lease of a lead.
const leadLimit = (leaderSeconds + 1) * time.Second

// leadWithLimit starts the client, and has it ask for the lead with leadLimit. It returns when it asked.
func (tr *trial) leadWithLimit(h *host) time.Time {
	tr.start(h)
	tr.write("features f")
	tr.expect("f", testTime, "features")
	tr.asked["1"] = time.Now()
	tr.write("lead 1 15 %d %s %v", leaderSeconds, leadName, leadLimit.Seconds())
	return tr.asked["1"]
}

// limitedLeader extends up to its limit, and releases there although its work still runs.
func limitedLeader(tr *trial) {
	h := tr.leadHost()
	asked := tr.leadWithLimit(h)
	s := tr.hear(testTime)
	latest := s.at.Sub(asked) + leadLimit + 2*time.Millisecond // The lead began before its grant was heard.
	for ; len(s.words) > 2 && (s.words[1] == "granted" || s.words[1] == "until"); s = tr.hear(testTime) {
		if seconds, _ := strconv.ParseFloat(s.words[len(s.words)-1], 64); seconds > latest.Seconds() {
			tr.fault("the client tells a deadline beyond the limit of its lead")
			return
		}
	}
	switch {
	case !slices.Equal(s.words, []string{"1", "ended"}):
		tr.fault("the client says %q; want 1 granted, and 1 ended at the limit", s.words)
	case s.at.Sub(asked) < leadLimit-100*time.Millisecond:
		tr.fault("the lead ends after %v, before its limit of %v", s.at.Sub(asked), leadLimit)
	}
	h.requireFree("the client keeps its lead after the limit")
}

// lostLimitedLeader loses its lead by an E. Its work does not stop, so the limit releases the key.
func lostLimitedLeader(tr *trial) {
	h := tr.leadHost()
	extensions := h.intercept(isExtension)
	tr.leadWithLimit(h)
	tr.require("1", "granted")
	x := tr.receiveOfLead(extensions, notExtended)
	x.from.send(failure(wire.InvalidLease, x.Owner))
	tr.require("1", "ended")
	h.requireFree("the client keeps a lost lead after the limit")
}

// leftLeader leaves its lead to the lease. It must neither extend nor release it, not even when its input ends.
func leftLeader(tr *trial) {
	h := tr.leadHost()
	extensions := tr.startLeader(h)
	tr.write("leave 1")
	tr.require("1", "left")
	leftEarly := time.Since(tr.asked["1"]) < 2*time.Second // Later, an X may be under way already.
	tr.require("1", "ended")
	if leftEarly && len(extensions) > 0 {
		tr.fault("the client extends a lead that was left to its lease")
	}
	tr.stdin.Close()
	tr.awaitExit()
	if !h.holds(leadName) {
		tr.fault("the client releases a lead that was left to its lease")
	}
}

// leftWhileExtending leaves a lead to its lease while an X is under way, which then gets B. No new X may follow, and
// the program can still release the lead itself.
func leftWhileExtending(tr *trial) {
	tr.leaderSeconds = 15
	h := tr.leadHost()
	extensions := tr.startLeader(h)
	x := tr.receiveOfLead(extensions, notExtended)
	tr.write("leave 1")
	tr.require("1", "left")
	x.from.send(busy(wire.BusyOverloaded, 0, x.Owner))
	tr.pause(time.Second)
	if len(extensions) > 0 {
		tr.fault("the client extends a lead that was left to its lease")
	}
	if !h.holds(leadName) {
		tr.fault("the client releases a lead that was left to its lease")
	}
	tr.resign(h)
}
