package torture

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// report takes one thing that must not have happened.
type report func(format string, args ...any)

// problems returns what must not have happened, by the name of the check that found it.
func (h *history) problems() map[string][]string {
	found := map[string][]string{}
	for name, check := range map[string]func(report){
		"tokens": h.checkTokens, "leases": h.checkLeases, "order": h.checkOrder,
		"answers": h.checkAnswers, "refusals": h.checkRefusals, "porcupine": h.checkLinearizable,
		"tenures": h.checkTenures,
		"recalls": h.checkRecalls,
	} {
		check(func(format string, args ...any) { found[name] = append(found[name], fmt.Sprintf(format, args...)) })
	}
	return found
}

func (h *history) where(holds func(*op) bool) []*op {
	return slices.DeleteFunc(slices.Clone(h.Ops), func(o *op) bool { return !holds(o) })
}

// grants are in the order of their tokens.
func (h *history) grants() []*op {
	list := h.where(func(o *op) bool { return o.Answer == granted })
	slices.SortFunc(list, func(a, b *op) int { return cmp.Compare(a.Token, b.Token) })
	return list
}

// unanswered are the acquires of unknown fate.
func (h *history) unanswered() []*op {
	return h.where(func(o *op) bool { return o.Kind == acquire && o.Answer == unknown })
}

func byKey(list []*op) map[string][]*op {
	keys := map[string][]*op{}
	for _, o := range list {
		keys[o.Key] = append(keys[o.Key], o)
	}
	return keys
}

// checkTokens: no token comes twice, and who asks after a grant has arrived gets a larger one.
func (h *history) checkTokens(report report) {
	last, latest := h.Floor, new(op)
	for _, g := range h.grants() {
		if g.Token <= last {
			report("%v is not above token %d", g, last)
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
func (h *history) checkLeases(report report) {
	until := h.heldUntil(func(o *op) bool { return o.Answer == released || o.Answer == gone || h.inDoubt(o) })
	for _, grants := range byKey(h.grants()) {
		for i, g := range grants[1:] {
			if end := until[grants[i].grant()]; g.Ended < end {
				report("%v arrived while %v was held, until %v", g, grants[i], end)
			}
		}
	}
}

// checkOrder: nobody is granted a key before one who was in its queue earlier. An acquire is in the
// queue before the next of its connection, and so at the latest when that one has timed out.
func (h *history) checkOrder(report report) {
	behind := func(a, b *op) bool { return a.Conn != 0 && a.Conn == b.Conn && a.Seq > b.Seq }
	timeouts := byKey(h.where(func(o *op) bool { return o.Answer == timedOut }))
	for key, grants := range byKey(h.grants()) {
		for i, g := range grants {
			queued := g.Ended
			for _, o := range timeouts[key] {
				if behind(o, g) {
					queued = min(queued, o.Ended)
				}
			}
			for _, before := range grants[:i] {
				if behind(before, g) || before.Sent > queued {
					report("%v has overtaken %v", before, g)
				}
			}
		}
	}
}

// checkAnswers: each reply is one that the request can have. A timeout comes no earlier than the end
// of the wait, and has a reason. A withdrawal that is confirmed has ended its acquire.
func (h *history) checkAnswers(report report) {
	allowed := map[kind][]answer{
		acquire:  {granted, timedOut, refused, unknown},
		release:  {released, notHeld, gone, refused, unknown},
		withdraw: {released, notHeld, unknown},
		recall:   {notHeld, refused, unknown},
	}
	recalls := h.recalls()
	withdrawals, releases := map[uint64]answer{}, map[grantID]*op{}
	for _, o := range h.Ops {
		switch {
		case !slices.Contains(allowed[o.Kind], o.Answer):
			report("%v: no server may answer so", o)
		case o.Kind == withdraw:
			withdrawals[o.Owner] = o.Answer
		case o.Answer == released:
			releases[o.grant()] = o
		}
	}
	for _, acquires := range byKey(h.where(func(o *op) bool { return o.Kind == acquire })) {
		for _, o := range acquires {
			// A leader that is deposed and does not know it yet may have missed any release but its own.
			hinders := func(other *op) bool {
				r := releases[other.grant()]
				held := other.Answer == granted && (r == nil || r.Conn != o.Conn || r.Ended > o.Sent)
				return other != o && other.Sent < o.Ended && (held || other.Answer == unknown || other.Ended > o.Sent)
			}
			switch w := withdrawals[o.Owner]; {
			case o.Answer != timedOut:
				if w == released {
					report("%v was withdrawn, the server says", o)
				}
			case recalls[o.Owner] != nil: // it times out at once
			case w != released && w != unknown && o.Ended < h.earliest(o.Sent, o.Sent+o.Wait):
				report("%v has not waited for %v", o, o.Wait)
			case !slices.ContainsFunc(acquires, hinders):
				report("%v, and nobody can have held the key", o)
			}
		}
	}
}

// recalls are by the owner that they name.
func (h *history) recalls() map[uint64]*op {
	owners := map[uint64]*op{}
	for _, o := range h.where(func(o *op) bool { return o.Kind == recall }) {
		owners[o.Owner] = o
	}
	return owners
}

// checkRecalls: an acquire is not granted within 20 s after its recall has found nothing.
func (h *history) checkRecalls(report report) {
	recalls := h.recalls()
	for _, g := range h.grants() {
		if r := recalls[g.Owner]; r != nil && r.Answer == notHeld && g.Ended < h.earliest(r.Sent, r.Sent+20*time.Second) {
			report("%v was granted behind %v", g, r)
		}
	}
}

// checkRefusals: who was told no was not granted the key. Each grant takes the next token. So each
// token that never arrived needs an acquire of unknown fate, sent before the next token arrived,
// or one of a lead.
func (h *history) checkRefusals(report report) {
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
	for i := 1; i < len(grants); i++ {
		gap := max(grants[i].Token-grants[i-1].Token, 1) - 1
		could, _ := slices.BinarySearch(sent, grants[i].Ended)
		switch {
		case missing+gap <= uint64(could):
			missing += gap
		case mayJump && grants[i].Ended > h.Lost: // to the token base of the next domain
			mayJump = false
		default:
			report("%d tokens before %v reached nobody, and only %d acquires are of unknown fate", missing+gap, grants[i], could)
			return
		}
	}
}
