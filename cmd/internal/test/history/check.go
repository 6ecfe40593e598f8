package history

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

const never = time.Duration(math.MaxInt64)

// report takes one thing that must not have happened.
type report func(format string, args ...any)

// Problems returns what must not have happened, by the name of the check that found it.
func (h *History) Problems() map[string][]string {
	found := map[string][]string{}
	for name, check := range map[string]func(report){
		"tokens": h.checkTokens, "leases": h.checkLeases, "order": h.checkOrder,
		"answers": h.checkAnswers, "refusals": h.checkRefusals, "releases": h.checkReleases,
		"tenures": h.checkTenures, "recalls": h.checkRecalls,
	} {
		check(func(format string, args ...any) { found[name] = append(found[name], fmt.Sprintf(format, args...)) })
	}
	return found
}

func (h *History) where(holds func(*Op) bool) []*Op {
	return slices.DeleteFunc(slices.Clone(h.Ops), func(o *Op) bool { return !holds(o) })
}

// grants are in the order of their tokens.
func (h *History) grants() []*Op {
	list := h.where(func(o *Op) bool { return o.Answer == Granted })
	slices.SortFunc(list, func(a, b *Op) int { return cmp.Compare(a.Token, b.Token) })
	return list
}

// unanswered are the acquires of unknown fate.
func (h *History) unanswered() []*Op {
	return h.where(func(o *Op) bool { return o.Kind == Acquire && o.Answer == Unknown })
}

func byKey(list []*Op) map[string][]*Op {
	keys := map[string][]*Op{}
	for _, o := range list {
		keys[o.Key] = append(keys[o.Key], o)
	}
	return keys
}

// checkTokens: no token comes twice, and who asks after a grant has arrived gets a larger one.
func (h *History) checkTokens(report report) {
	last, latest := h.Floor, new(Op)
	for _, g := range h.grants() {
		if g.Token <= last {
			report("%v is not above token %d", g, last)
		}
		if h.Strict && g.Token > h.Ceiling {
			report("%v is above the last token of the servers, %d", g, h.Ceiling)
		}
		if g.Ended < latest.Sent {
			report("%v was asked for after %v, and has the smaller token", latest, g)
		}
		if last = g.Token; g.Sent > latest.Sent {
			latest = g
		}
	}
}

// checkLeases: nobody is granted a key while another may rely on it.
func (h *History) checkLeases(report report) {
	until := h.HeldUntil(h.mayHaveFreed)
	for _, grants := range byKey(h.grants()) {
		holder := new(Op) // of the grants so far, the one that lasts longest
		for _, g := range grants {
			if end := until[holder.Grant()]; g.Ended < end {
				report("%v arrived while %v was held, until %v", g, holder, end)
			}
			if h.Strict && g.Ended >= g.Deadline {
				report("%v arrived after its deadline %v", g, g.Deadline)
			}
			if until[g.Grant()] > until[holder.Grant()] {
				holder = g
			}
		}
	}
}

// checkReleases: a release is confirmed only for a lock that can still be held, and only once. It is
// denied only for a lock that can have ended.
func (h *History) checkReleases(report report) {
	until := h.HeldUntil(h.mayHaveFreed)
	over := map[GrantID]time.Duration{} // for each grant, when an answer first showed that it had ended
	for _, grants := range byKey(h.grants()) {
		next := never
		for _, g := range slices.Backward(grants) {
			over[g.Grant()], next = next, min(next, g.Ended)
		}
	}
	releases := h.where(func(o *Op) bool { return o.Kind == Release && !h.InDoubt(o) })
	for _, o := range releases {
		if o.Answer == NotHeld && o.Ended < until[o.Grant()] {
			report("%v denies a lock that was held until %v", o, until[o.Grant()])
		}
		if o.Answer == NotHeld || o.Answer == Gone {
			over[o.Grant()] = min(over[o.Grant()], o.Ended)
		}
	}
	for _, o := range releases {
		if o.Answer == Released {
			if o.Sent > over[o.Grant()] {
				report("%v confirms the release of a lock that was not held", o)
			}
			delete(over, o.Grant())
		}
	}
}

// checkOrder: nobody is granted a key before one who was in its queue earlier. An acquire is in the
// queue before the next of its connection, and so at the latest when that one has timed out.
func (h *History) checkOrder(report report) {
	behind := func(a, b *Op) bool { return a.Conn != 0 && a.Conn == b.Conn && a.Seq > b.Seq }
	timeouts := byKey(h.where(func(o *Op) bool { return o.Answer == TimedOut }))
	for key, grants := range byKey(h.grants()) {
		latest, lastOn := new(Op), map[int]*Op{} // of the grants so far, the last sent: of all, and by connection
		for _, g := range grants {
			queued := g.Ended
			for _, o := range timeouts[key] {
				if behind(o, g) {
					queued = min(queued, o.Ended)
				}
			}
			if last := lastOn[g.Conn]; last != nil && behind(last, g) {
				report("%v has overtaken %v", last, g)
			} else {
				lastOn[g.Conn] = g
			}
			if latest.Sent > queued {
				report("%v has overtaken %v", latest, g)
			}
			if g.Sent > latest.Sent {
				latest = g
			}
		}
	}
}

// checkAnswers: each reply is one that the request can have. A timeout comes no earlier than the end
// of the wait, and has a reason. A withdrawal that is confirmed has ended its acquire.
func (h *History) checkAnswers(report report) {
	allowed := map[Kind][]Answer{
		Acquire:  {Granted, TimedOut, Refused, Unknown},
		Release:  {Released, NotHeld, Gone, Refused, Unknown},
		Withdraw: {Released, NotHeld, Unknown},
		Recall:   {NotHeld, Refused, Unknown},
	}
	recalls := h.recalls()
	withdrawals, releases := map[uint64]Answer{}, map[GrantID]*Op{}
	for _, o := range h.Ops {
		switch {
		case !slices.Contains(allowed[o.Kind], o.Answer):
			report("%v: no server may answer so", o)
		case o.Kind == Withdraw:
			withdrawals[o.Owner] = o.Answer
		case o.Answer == Released:
			releases[o.Grant()] = o
		case o.Kind == Release && o.Answer == NotHeld && o.Conn != 0 && !h.InDoubt(o):
			releases[o.Grant()] = cmp.Or(releases[o.Grant()], o)
		}
	}
	for _, acquires := range byKey(h.where(func(o *Op) bool { return o.Kind == Acquire })) {
		for _, o := range acquires {
			switch w := withdrawals[o.Owner]; {
			case o.Answer != TimedOut:
				if w == Released {
					report("%v was withdrawn, the server says", o)
				}
			case recalls[o.Owner] != nil: // it times out at once
			case w != Released && w != Unknown && o.Ended < h.earliest(o.Sent, o.Sent+o.Wait):
				report("%v has not waited for %v", o, o.Wait)
			case !mayBeHindered(o, acquires, releases):
				report("%v, and nobody can have held the key", o)
			}
		}
	}
}

// mayBeHindered reports whether another of the acquires of its key can have made o wait. A leader that
// is deposed and does not know it yet may have missed anything but what it has said on o's connection.
func mayBeHindered(o *Op, acquires []*Op, releases map[GrantID]*Op) bool {
	heard := func(other *Op) bool { return other != nil && other.Conn == o.Conn && other.Ended <= o.Sent }
	var newest uint64 // the grants below this token are over
	for _, other := range acquires {
		if o.Conn != 0 && heard(other) {
			newest = max(newest, other.Token)
		}
	}
	return slices.ContainsFunc(acquires, func(other *Op) bool {
		held := other.Answer == Granted && other.Token >= newest && !heard(releases[other.Grant()])
		return other != o && other.Sent < o.Ended && (held || other.Answer == Unknown || other.Ended > o.Sent)
	})
}

// recalls are by the owner that they name.
func (h *History) recalls() map[uint64]*Op {
	owners := map[uint64]*Op{}
	for _, o := range h.where(func(o *Op) bool { return o.Kind == Recall }) {
		owners[o.Owner] = o
	}
	return owners
}

// checkRecalls: an acquire is not granted within 20 s after its recall has found nothing.
func (h *History) checkRecalls(report report) {
	recalls := h.recalls()
	for _, g := range h.grants() {
		if r := recalls[g.Owner]; r != nil && r.Answer == NotHeld && g.Ended < h.earliest(r.Sent, r.Sent+20*time.Second) {
			report("%v was granted behind %v", g, r)
		}
	}
}

// checkRefusals: who was told no was not granted the key. Each grant takes the next token. So each
// token that never arrived needs an acquire of unknown fate, sent before a larger token arrived,
// or one of a lead.
func (h *History) checkRefusals(report report) {
	if h.HiddenRetries {
		return
	}
	sent := make([]time.Duration, h.Stragglers)
	for _, o := range h.unanswered() {
		sent = append(sent, o.Sent)
	}
	for _, a := range h.LeadAcquires {
		sent = append(sent, a.Sent)
	}
	slices.Sort(sent)
	grants, missing, mayJump := h.grants(), uint64(0), h.Lost != 0
	if h.Strict {
		grants = slices.Concat([]*Op{{Token: h.Floor}}, grants, []*Op{{Token: h.Ceiling + 1, Ended: never}})
	}
	arrived, first := make([]time.Duration, len(grants)), never // when this token or a larger one first arrived
	for i, g := range slices.Backward(grants) {
		first = min(first, g.Ended)
		arrived[i] = first
	}
	for i := 1; i < len(grants); i++ {
		gap := max(grants[i].Token, grants[i-1].Token+1) - grants[i-1].Token - 1
		could, _ := slices.BinarySearch(sent, arrived[i])
		switch {
		case missing+gap <= uint64(could):
			missing += gap
		case mayJump && grants[i].Ended > h.Lost: // to the token base of the next domain
			mayJump = false
		default:
			report("%d tokens below %d reached nobody, and only %d acquires are of unknown fate",
				missing+gap, grants[i].Token, could)
			return
		}
	}
}
