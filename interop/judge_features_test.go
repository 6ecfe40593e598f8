package interop

import (
	"slices"
	"strconv"
	"sync/atomic"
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
	}
	if slices.Contains(features, "leave") {
		cases = append(cases, trialCase{"a lead that is left to its lease", leftLeader})
		cases = append(cases, trialCase{"a leader that is left to its lease while it waits", leftWhileWaiting})
	}
	return cases
}

// limitedLeader has a limit just before the end of its first lease. It must change keys although that lease would do,
// because a key with under a second left looks like a candidate's.
func limitedLeader(tr *trial) {
	const limit = leaderSeconds*time.Second - 500*time.Millisecond
	var changed atomic.Bool
	h := tr.leadHost(func(_ *visitor, r *wire.Request) bool {
		if stepOf(r) == nextKey {
			changed.Store(true)
		}
		return false
	})
	tr.start(h)
	tr.write("features f")
	tr.expect("f", testTime, "features")
	asked := time.Now()
	tr.asked["1"] = asked
	tr.write("lead 1 15 %d n %v", leaderSeconds, limit.Seconds())
	s := tr.hear(testTime)
	latest := s.at.Sub(asked) + limit + 2*time.Millisecond // The tenure began before its grant was heard.
	for ; len(s.words) > 2 && (s.words[1] == "granted" || s.words[1] == "until"); s = tr.hear(testTime) {
		if seconds, _ := strconv.ParseFloat(s.words[len(s.words)-1], 64); seconds > latest.Seconds() {
			tr.fault("the client tells a deadline beyond the limit of its lead")
			return
		}
	}
	switch {
	case !slices.Equal(s.words, []string{"1", "ended"}):
		tr.fault("the client says %q; want 1 granted, and 1 ended at the limit", s.words)
	case s.at.Sub(asked) < limit-100*time.Millisecond:
		tr.fault("the lead ends after %v, before its limit of %v", s.at.Sub(asked), limit)
	case !changed.Load():
		tr.fault("the leader does not change keys up to its limit")
	case !h.awaitFree(leadKey0) || !h.awaitFree(leadKey1):
		tr.fault("the client keeps a key after the limit of its lead")
	}
}

// leftLeader leaves its lead to the lease. It must neither extend nor release it, not even when its input ends.
func leftLeader(tr *trial) {
	var leftEarly atomic.Bool
	h := tr.leadHost(func(_ *visitor, r *wire.Request) bool {
		if r.Op == wire.OpAcquire && leftEarly.Load() {
			tr.fault("the client asks for a key after its lead was left to its lease")
		}
		return false
	})
	if !tr.leads(h) {
		return
	}
	tr.write("leave 1")
	tr.expectOfLead("left")
	leftEarly.Store(time.Since(tr.asked["1"]) < 2*time.Second) // Later, a change of keys may be under way already.
	tr.expectOfLead("ended")
	tr.stdin.Close()
	tr.hear(testTime) // This returns when the client has exited.
	if !h.holds(leadKey0) && !h.holds(leadKey1) {
		tr.fault("the client releases a lead that was left to its lease")
	}
}

// leftWhileWaiting leaves a lead to its lease while the leader waits for its next key. That key must not extend the
// lead, and the program can still release the lead itself.
func leftWhileWaiting(tr *trial) {
	h, next := tr.waitingLeader()
	withdrawals := h.intercept(isWithdrawal)
	tr.write("leave 1")
	tr.require("1", "left")
	withdrawal := tr.receive(withdrawals, "a leader that is left to its lease does not withdraw its request")
	next.from.grant(next.Request)
	withdrawal.from.grant(withdrawal.Request)
	if !h.awaitFree(string(next.Key)) {
		tr.fault("a leader that is left to its lease keeps the next key")
	}
	tr.write("release 1")
	if tr.expect("1", testTime, "released", "ended") == "released" && h.holds(otherKey(string(next.Key))) {
		tr.fault("the client keeps the key of a lead that was left to its lease, and then released")
	}
}
