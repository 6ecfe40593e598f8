package torture

import (
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/history"
)

// The lead is granted at second 1 until second 4, and is released at second 3.
func TestExtensionsAreChecked(t *testing.T) {
	const s = time.Second
	at := func(sent time.Duration, kind history.Kind, a history.Answer) *history.Op {
		return &history.Op{Kind: kind, Token: 5, Sent: sent, Ended: sent + s/10, Deadline: sent + 3*s, Answer: a}
	}
	ops := []*history.Op{at(s, history.Acquire, history.Granted), at(3*s, history.Release, history.Released)}
	for name, c := range map[string]struct {
		extension *history.Op
		lost      time.Duration
		wrong     bool
	}{
		"granted while held":        {at(2*s, extend, history.Granted), 0, false},
		"denied while held":         {at(2*s, extend, history.TimedOut), 0, true},
		"denied after a loss":       {at(2*s, extend, history.TimedOut), 2 * s, false},
		"denied after the release":  {at(4*s, extend, history.TimedOut), 0, false},
		"granted after the release": {at(4*s, extend, history.Granted), 0, true},
	} {
		found := extensionProblems(&history.History{Ops: ops, Lost: c.lost}, []*history.Op{c.extension})
		if len(found) > 0 != c.wrong {
			t.Errorf("%s: found %q", name, found)
		}
	}
}

func TestAForcedReleaseExcusesOnlyOneLease(t *testing.T) {
	const s = time.Second
	tenure := history.Tenure{Token: 5, Began: s, Ended: 20 * s}
	for name, c := range map[string]struct {
		forced forcedRelease
		ended  time.Duration
		wrong  bool
	}{
		"of another tenure":  {forcedRelease{4, 2 * s, 3 * s}, 20 * s, false},
		"in the last lease":  {forcedRelease{5, 17 * s, 18 * s}, 17 * s, false},
		"without an answer":  {forcedRelease{5, 2 * s, 0}, 2 * s, false},
		"that has no effect": {forcedRelease{5, 2 * s, 3 * s}, 2 * s, true},
	} {
		cut, err := cutByForce(tenure, []forcedRelease{c.forced})
		if cut.Ended != c.ended || (err != nil) != c.wrong {
			t.Errorf("a forced release %s: got %v, error %v", name, cut, err)
		}
	}
}
