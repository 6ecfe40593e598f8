package torture

import (
	"fmt"
	"time"

	"ticketing.internal/cmd/internal/test/history"
)

// extend is the kind of an X. Its owner and token are those of the lead. It takes no token, so it stays out of the
// history, and moves only the deadline of its lead.
const extend history.Kind = "extend"

// extensionProblems checks that an X is refused only for a lead that can have ended, and is granted only before the
// release of its lead.
func extensionProblems(h *history.History, extensions []*history.Op) (found []string) {
	until := h.HeldUntil(func(o *history.Op) bool { return o.Answer == history.Released || h.InDoubt(o) })
	released := map[history.GrantID]*history.Op{}
	for _, o := range h.Ops {
		if o.Kind == history.Release && o.Answer == history.Released {
			released[o.Grant()] = o
		}
	}
	for _, x := range extensions {
		switch x.Answer {
		case history.Refused, history.Unknown:
		case history.Granted:
			if release := released[x.Grant()]; release != nil && release.Ended < x.Sent {
				found = append(found, fmt.Sprintf("%v follows %v", x, release))
			}
		case history.TimedOut:
			if mayBeLost := h.Lost != 0 && x.Ended > h.Lost; !mayBeLost && x.Ended < until[x.Grant()] {
				found = append(found, fmt.Sprintf("%v denies a lead that was held until %v", x, until[x.Grant()]))
			}
		default:
			found = append(found, fmt.Sprintf("%v: no server may answer so", x))
		}
	}
	return found
}

// forcedRelease is a release by an operator, of which the holder is not told.
type forcedRelease struct {
	token     uint64
	sent      time.Duration
	confirmed time.Duration // confirmed is when the server answered that it has released the key, or 0.
}

// cutByForce ends a tenure when its first forced release is sent, because a successor may begin from then on. It
// returns an error if the tenure was extended after its release.
func cutByForce(t history.Tenure, forced []forcedRelease) (cut history.Tenure, err error) {
	cut = t
	for _, f := range forced {
		if f.token != t.Token {
			continue
		}
		cut.Ended = min(cut.Ended, f.sent)
		if f.confirmed != 0 && t.Ended > f.confirmed+history.LeadLease {
			err = fmt.Errorf("%v has outlasted its forced release at %v by more than a lease", t, f.confirmed)
		}
	}
	return cut, err
}
