package torture

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

// did is a request for the key k, from one millisecond to another. A grant has a lease of a second.
func did(k kind, sent, ended time.Duration, a answer, token uint64) *op {
	return &op{Kind: k, Key: "k", Sent: sent * ms, Ended: ended * ms, Answer: a, Token: token, Deadline: sent*ms + time.Second}
}

func got(sent, ended time.Duration, token uint64) *op {
	return did(acquire, sent, ended, granted, token)
}

func (o *op) of(key string) *op           { o.Key = key; return o }
func (o *op) by(owner uint64) *op         { o.Owner = owner; return o }
func (o *op) on(conn, seq int) *op        { o.Conn, o.Seq = conn, seq; return o }
func (o *op) waiting(d time.Duration) *op { o.Wait = d * ms; return o }

// Each bad history is found by exactly the checks named, and its good neighbour by none.
func TestChecks(t *testing.T) {
	first := got(10, 20, 1)
	freed := func(a answer) *op { return did(release, 30, 40, a, 1) }
	late := func(a answer) *op { return did(acquire, 50, 60, a, 0) }
	var plain history
	lost := history{Lost: 25 * ms}
	leapt := func(at, by time.Duration) history { return history{Leaps: []leap{{at * ms, at * ms, by * ms}}} }
	for _, c := range []struct {
		name, foundBy string
		h             history
		ops           []*op
	}{
		{"one after the other", "", plain, []*op{first, freed(released), got(15, 35, 2)}},
		{"a token twice", "tokens", plain, []*op{first, got(10, 20, 1).of("j")}},
		{"a token of an earlier round", "tokens", history{Floor: 1}, []*op{first}},
		{"tokens fall", "tokens", plain, []*op{first, got(1, 5, 2).of("j")}},
		{"tokens cross", "", plain, []*op{first, got(1, 15, 2).of("j")}},
		{"tokens of a key fall", "leases order porcupine tokens", plain, []*op{got(10, 20, 2), got(2000, 2010, 1)}},

		{"two holders", "leases porcupine", plain, []*op{first, got(50, 1000, 2)}},
		{"a lease ends", "", plain, []*op{first, got(50, 1010, 2)}},
		{"a refused release frees", "leases porcupine", plain, []*op{first, freed(refused), got(50, 60, 2)}},
		{"an unanswered release frees", "", plain, []*op{first, freed(unknown), got(50, 60, 2)}},
		{"and before it is sent", "leases porcupine", plain, []*op{first, freed(unknown), got(21, 25, 2)}},
		{"the Go client releases", "", plain, []*op{first, freed(gone), got(50, 60, 2)}},
		{"a leap ends a lease", "", leapt(30, 500), []*op{first, got(50, 510, 2)}},
		{"by more than itself", "leases porcupine", leapt(30, 400), []*op{first, got(50, 510, 2)}},
		{"before the grant", "leases porcupine", leapt(5, 500), []*op{first, got(50, 510, 2)}},
		{"after the next grant", "leases porcupine", leapt(600, 500), []*op{first, got(50, 510, 2)}},
		{"no pause after a loss", "leases porcupine", lost, []*op{first, got(50, 60, 900)}},

		{"a lock is forgotten", "porcupine", plain, []*op{first, freed(notHeld)}},
		{"with all servers", "", lost, []*op{first, freed(notHeld), got(50, 60, 900)}},
		{"released twice", "porcupine", plain, []*op{first, freed(released), freed(released)}},
		{"released once", "", plain, []*op{first, freed(notHeld), freed(released)}},
		{"released by a stranger", "porcupine", plain, []*op{first, freed(released).by(9)}},
		{"a lock comes back", "porcupine", plain, []*op{first, did(release, 2000, 2010, notHeld, 1), did(release, 2020, 2030, released, 1)}},

		{"overtaken on its connection", "order", plain, []*op{got(10, 2000, 2).on(1, 1), got(10, 20, 1).on(1, 2)}},
		{"overtaken on the way", "", plain, []*op{got(1, 2000, 2).on(1, 1), first}},
		{"overtaken in the queue", "order", plain, []*op{got(1, 2000, 2).on(1, 1), did(acquire, 1, 5, timedOut, 0).on(1, 2), first}},

		{"an answer of another kind", "answers", plain, []*op{late(notHeld)}},
		{"a wait ends", "", plain, []*op{first, late(timedOut).waiting(10)}},
		{"too early", "answers", plain, []*op{first, late(timedOut).waiting(20)}},
		{"withdrawn", "", plain, []*op{first, late(timedOut).waiting(20).by(7), did(withdraw, 50, 60, released, 0).by(7)}},
		{"withdrawn and granted", "answers", plain, []*op{first, did(withdraw, 10, 20, released, 0)}},
		{"a refused acquire holds", "answers", plain, []*op{did(acquire, 10, 20, refused, 0), late(timedOut)}},
		{"an unanswered acquire holds", "", plain, []*op{did(acquire, 10, 20, unknown, 0), late(timedOut)}},
		{"a release without effect", "answers", plain, []*op{first, freed(released).on(1, 1), late(timedOut).on(1, 2)}},
		{"a deposed leader missed it", "", plain, []*op{first, freed(released).on(1, 1), late(timedOut).on(2, 1)}},

		{"granted behind its recall", "recalls", plain, []*op{did(recall, 1, 5, notHeld, 0), first}},
		{"behind a refused one", "", plain, []*op{did(recall, 1, 5, refused, 0), first}},
		{"timed out behind it", "", plain, []*op{did(recall, 1, 5, notHeld, 0), late(timedOut).waiting(20)}},

		{"a refused acquire takes a token", "refusals", plain, []*op{first, late(refused), got(70, 80, 3).of("j")}},
		{"an unanswered one does", "", plain, []*op{first, late(unknown), got(70, 80, 3).of("j")}},
		{"one of the round before does", "", history{Stragglers: 1}, []*op{first, got(70, 80, 3).of("j")}},
		{"it takes two", "refusals", plain, []*op{first, late(unknown), got(70, 80, 3).of("j"), got(70, 80, 5).of("i")}},
		{"before it is sent", "refusals", plain, []*op{first, late(unknown), got(30, 40, 3).of("j")}},
		{"tokens jump twice for one loss", "refusals", lost, []*op{first, got(70, 80, 900).of("j"), got(70, 80, 902).of("i")}},
	} {
		c.h.Ops = c.ops
		if found := c.h.problems(); strings.Join(slices.Sorted(maps.Keys(found)), " ") != c.foundBy {
			t.Errorf("%s: want it found by %q, got %q", c.name, c.foundBy, found)
		}
	}
}
