package chaos

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/history"
	"ticketing.internal/wire"
)

// The history of an auditor shows each reply that is not true.
func TestAuditorJudges(t *testing.T) {
	const lost = wordUnknown
	const A, T, R, N, B = wire.OpGranted, wire.OpTimeout, wire.OpReleased, wire.OpNotHeld, wire.OpBusy
	type step struct {
		move  move
		words []wire.Op // of the replies, in the order of the requests
	}
	take, give := step{moveAcquire, []wire.Op{A}}, step{moveRelease, []wire.Op{R}}
	for _, test := range []struct {
		name  string
		steps []step
		want  string // the check that finds it; "": nothing is wrong
	}{
		{"there and back", []step{take, give, take, give, {moveReleaseAgain, []wire.Op{N}}}, ""},
		{"denied to the holder's second acquire", []step{take, {moveSecond, []wire.Op{T}}, give}, ""},
		{"no effect", []step{{moveAcquire, []wire.Op{B}}, take, {moveRelease, []wire.Op{B}}, {moveSecond, []wire.Op{T}}, give}, ""},
		{"a release of unknown fate that took effect", []step{take, {moveRelease, []wire.Op{lost}}, {moveRelease, []wire.Op{N}}, take}, ""},
		{"a release of unknown fate that took effect, seen by an acquire", []step{take, {moveRelease, []wire.Op{lost}}, {moveSecond, []wire.Op{A}}}, ""},
		{"an acquire of unknown fate", []step{{moveAcquire, []wire.Op{lost}}, take}, ""},
		{"handed over", []step{take, {moveHandOver, []wire.Op{A, R}}, give}, ""},
		{"handed over, of unknown fate", []step{take, {moveHandOver, []wire.Op{A, lost}}, give}, ""},
		{"handed to nobody", []step{take, {moveHandOver, []wire.Op{B, R}}, take}, ""},
		{"kept", []step{take, {moveHandOver, []wire.Op{T, B}}, give}, ""},
		{"withdrawn", []step{take, {moveWithdraw, []wire.Op{T, R}}, {moveWithdraw, []wire.Op{B, N}}, give}, ""},

		{"T for a free key", []step{{moveAcquire, []wire.Op{T}}}, "answers"},
		{"T for a grant", []step{take, give, {moveAcquire, []wire.Op{T}}}, "answers"},
		{"B for a grant", []step{{moveAcquire, []wire.Op{B}}, {moveAcquire, []wire.Op{T}}}, "answers"},
		{"two holders", []step{take, {moveSecond, []wire.Op{A}}}, "leases"},
		{"N for a holder", []step{take, {moveRelease, []wire.Op{N}}}, "releases"},
		{"R twice", []step{take, give, {moveReleaseAgain, []wire.Op{R}}}, "releases"},
		{"R for a lock that another has followed", []step{take, {moveRelease, []wire.Op{lost}}, {moveSecond, []wire.Op{A}}, {moveReleaseAgain, []wire.Op{R}}}, "releases"},
		{"T after a hand-over of unknown fate", []step{take, {moveHandOver, []wire.Op{A, lost}}, give, {moveAcquire, []wire.Op{T}}}, "answers"},
		{"T after N", []step{take, {moveRelease, []wire.Op{lost}}, {moveRelease, []wire.Op{N}}, {moveAcquire, []wire.Op{T}}}, "answers"},
		{"E for a request that is well-formed", []step{{moveAcquire, []wire.Op{wire.OpError}}}, "answers"},
		{"R for a token of nobody's", []step{take, {moveReleaseForeign, []wire.Op{R}}}, "releases"},
		{"R without effect", []step{take, give, {moveAcquire, []wire.Op{T}}}, "answers"},
		{"B for a release that took effect", []step{take, {moveRelease, []wire.Op{B}}, {moveRelease, []wire.Op{N}}}, "releases"},
		{"handed over without a release", []step{take, {moveHandOver, []wire.Op{A, B}}}, "leases"},
		{"withdrawn and granted", []step{take, {moveWithdraw, []wire.Op{A, N}}}, "leases"},
		{"withdrawn and not answered", []step{take, {moveWithdraw, []wire.Op{B, R}}}, "answers"},
	} {
		h := newRecorder()
		a := newAuditor(h, "auditor", time.Second)
		l, token := &a.ledgers[0], uint64(10)
		for n, s := range test.steps {
			now := time.Duration(1+2*n) * time.Second
			list := a.requests(l, s.move)
			for i, q := range list {
				q.sent, q.received = now, now+time.Second // the wait of a hand-over
				if q.answered = s.words[i] != lost; q.answered {
					q.reply = wire.Reply{Op: s.words[i], Owner: q.request.Owner, Token: q.request.Token}
				}
				if q.reply.Op == A {
					token++
					q.reply.Token = token
				}
			}
			a.note(l, list)
		}
		got := (&history.History{Ops: h.all()}).Problems()
		if strings.Join(slices.Sorted(maps.Keys(got)), " ") != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
