package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// LeadLease is the lease of the leaders among the clients.
const LeadLease = 6 * time.Second

// Tenure is the time for which a client may rely on its lead.
type Tenure struct {
	Token        uint64
	Began, Ended time.Duration // The work began and returned at these times. Ended is the deadline if that was earlier.
}

// String describes t for a report.
func (t Tenure) String() string {
	return fmt.Sprintf("[the tenure with token %d, %v to %v]", t.Token, t.Began, t.Ended)
}

// checkTenures: each leader has a larger token than the last, and begins when that one has ended.
func (h *History) checkTenures(report report) {
	last := Tenure{Token: h.Floor}
	for _, next := range slices.SortedFunc(slices.Values(h.Tenures), func(a, b Tenure) int {
		return cmp.Compare(a.Began, b.Began)
	}) {
		if next.Token <= last.Token {
			report("%v follows %v, and has no larger token", next, last)
		}
		if next.Began < h.earliest(last.Ended-LeadLease, last.Ended) {
			report("%v began during %v", next, last)
		}
		last = next
	}
}

// LeadAcquire is an acquire of a leader or candidate that has taken a token, or may have. Lead does not show which.
type LeadAcquire struct {
	Sent, Ended time.Duration
	Unknown     bool
}
