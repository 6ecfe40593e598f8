package chaos

import (
	"slices"
	"sync"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/history"
)

// recorder collects what all clients saw, on the clock of the test process.
type recorder struct {
	start  time.Time
	losses []time.Duration // when the cluster was lost; owned by the goroutine of the test

	mu  sync.Mutex
	ops []*history.Op
}

func newRecorder() *recorder { return &recorder{start: time.Now()} }

func (h *recorder) now() time.Duration { return time.Since(h.start) }

func (h *recorder) add(o history.Op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, &o)
}

// all returns the requests so far. Nobody changes them any more.
func (h *recorder) all() []*history.Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.ops)
}

// grantsOf returns the grants of the loads of that name so far.
func (h *recorder) grantsOf(name string) []*history.Op {
	return slices.DeleteFunc(h.all(), func(o *history.Op) bool { return o.Client != name || o.Answer != history.Granted })
}

// largest is the largest token that arrived.
func (h *recorder) largest() (token uint64) {
	for _, o := range h.all() {
		if o.Answer == history.Granted {
			token = max(token, o.Token)
		}
	}
	return token
}

// expectNone verifies that the loads of a name were granted nothing that they asked for, from one moment to another.
func (h *recorder) expectNone(t testing.TB, name string, from, to time.Duration) {
	t.Helper()
	for _, g := range h.grantsOf(name) {
		if g.Sent > from && g.Ended < to {
			t.Errorf("%v was granted between %v and %v", g, from, to)
		}
	}
}

// check fails the test for everything that must not have happened, whatever was done to the cluster. before is the last token that
// was granted when the history began, and after that when all who ask had stopped.
func (h *recorder) check(t testing.TB, before, after uint64) {
	t.Helper()
	whole := history.History{Ops: h.all(), Strict: true, Floor: before, Ceiling: after}
	if len(h.losses) > 0 { // Tokens jump at each loss. The checker can count them across one jump.
		whole.Strict, whole.Lost, whole.HiddenRetries = false, h.losses[0], len(h.losses) > 1
	}
	for check, found := range whole.Problems() {
		t.Errorf("%s: %q (%d in all)", check, found[:min(len(found), 5)], len(found))
	}
	heard := map[history.Answer]int{}
	for _, o := range whole.Ops {
		heard[o.Answer]++
	}
	t.Logf("answers: %v", heard)
}
