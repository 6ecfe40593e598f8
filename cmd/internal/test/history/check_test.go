package history

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

// did is a request for the key k, from one millisecond to another. A grant has a lease of a second.
func did(k Kind, sent, ended time.Duration, a Answer, token uint64) *Op {
	return &Op{Kind: k, Key: "k", Sent: sent * ms, Ended: ended * ms, Answer: a, Token: token, Deadline: sent*ms + time.Second}
}

func got(sent, ended time.Duration, token uint64) *Op {
	return did(Acquire, sent, ended, Granted, token)
}

func (o *Op) of(key string) *Op           { o.Key = key; return o }
func (o *Op) by(owner uint64) *Op         { o.Owner = owner; return o }
func (o *Op) on(conn, seq int) *Op        { o.Conn, o.Seq = conn, seq; return o }
func (o *Op) waiting(d time.Duration) *Op { o.Wait = d * ms; return o }

// Each bad history is found by exactly the checks named, and its good neighbour by none.
func TestChecks(t *testing.T) {
	first := got(10, 20, 1)
	freed := func(a Answer) *Op { return did(Release, 30, 40, a, 1) }
	late := func(a Answer) *Op { return did(Acquire, 50, 60, a, 0) }
	var plain History
	lost := History{Lost: 25 * ms}
	strict := func(ceiling uint64) History { return History{Strict: true, Ceiling: ceiling} }
	leapt := func(at, by time.Duration) History { return History{Leaps: []Leap{{at * ms, at * ms, by * ms}}} }
	for _, c := range []struct {
		name, foundBy string
		h             History
		ops           []*Op
	}{
		{"one after the other", "", plain, []*Op{first, freed(Released), got(15, 35, 2)}},
		{"a token twice", "tokens", plain, []*Op{first, got(10, 20, 1).of("j")}},
		{"a token of an earlier round", "tokens", History{Floor: 1}, []*Op{first}},
		{"a token that no server granted", "tokens", strict(0), []*Op{first}},
		{"tokens fall", "tokens", plain, []*Op{first, got(1, 5, 2).of("j")}},
		{"tokens cross", "", plain, []*Op{first, got(1, 15, 2).of("j")}},
		{"tokens of a key fall", "leases order tokens", plain, []*Op{got(10, 20, 2), got(2000, 2010, 1)}},

		{"two holders", "leases", plain, []*Op{first, got(50, 1000, 2)}},
		{"a lease ends", "", plain, []*Op{first, got(50, 1010, 2)}},
		{"two holders, one in between", "leases", plain, []*Op{first, got(5, 1010, 2), did(Release, 30, 40, Unknown, 2), got(50, 60, 3)}},
		{"a lease is rounded", "", plain, []*Op{first, got(50, 1009, 2)}},
		{"in a strict history", "leases", strict(2), []*Op{first, got(50, 1009, 2)}},
		{"a strict lease ends", "", strict(2), []*Op{first, got(50, 1010, 2)}},
		{"a grant after its deadline", "leases", strict(1), []*Op{got(10, 1010, 1)}},
		{"a refused release frees", "leases", plain, []*Op{first, freed(Refused), got(50, 60, 2)}},
		{"an unanswered release frees", "", plain, []*Op{first, freed(Unknown), got(50, 60, 2)}},
		{"and before it is sent", "leases", plain, []*Op{first, freed(Unknown), got(21, 25, 2)}},
		{"the Go client releases", "", plain, []*Op{first, freed(Gone), got(50, 60, 2)}},
		{"a leap ends a lease", "", leapt(30, 500), []*Op{first, got(50, 510, 2)}},
		{"by more than itself", "leases", leapt(30, 400), []*Op{first, got(50, 510, 2)}},
		{"before the grant", "leases", leapt(5, 500), []*Op{first, got(50, 510, 2)}},
		{"after the next grant", "leases", leapt(600, 500), []*Op{first, got(50, 510, 2)}},
		{"no pause after a loss", "leases", lost, []*Op{first, got(50, 60, 900)}},

		{"a lock is forgotten", "releases", plain, []*Op{first, freed(NotHeld)}},
		{"with all servers", "", lost, []*Op{first, freed(NotHeld), got(50, 60, 900)}},
		{"released twice", "releases", plain, []*Op{first, freed(Released), freed(Released)}},
		{"released once", "", plain, []*Op{first, freed(NotHeld), freed(Released)}},
		{"released by a stranger", "releases", plain, []*Op{first, freed(Released).by(9)}},
		{"released behind the next grant", "releases", plain, []*Op{first, got(50, 1010, 2), did(Release, 1020, 1030, Released, 1)}},
		{"a lock comes back", "releases", plain, []*Op{first, did(Release, 2000, 2010, NotHeld, 1), did(Release, 2020, 2030, Released, 1)}},

		{"overtaken on its connection", "order", plain, []*Op{got(10, 2000, 2).on(1, 1), got(10, 20, 1).on(1, 2)}},
		{"overtaken on the way", "", plain, []*Op{got(1, 2000, 2).on(1, 1), first}},
		{"overtaken in the queue", "order", plain, []*Op{got(1, 2000, 2).on(1, 1), did(Acquire, 1, 5, TimedOut, 0).on(1, 2), first}},

		{"an answer of another kind", "answers", plain, []*Op{late(NotHeld)}},
		{"a wait ends", "", plain, []*Op{first, late(TimedOut).waiting(10)}},
		{"too early", "answers", plain, []*Op{first, late(TimedOut).waiting(20)}},
		{"withdrawn", "", plain, []*Op{first, late(TimedOut).waiting(20).by(7), did(Withdraw, 50, 60, Released, 0).by(7)}},
		{"withdrawn and granted", "answers", plain, []*Op{first, did(Withdraw, 10, 20, Released, 0)}},
		{"a refused acquire holds", "answers", plain, []*Op{did(Acquire, 10, 20, Refused, 0), late(TimedOut)}},
		{"an unanswered acquire holds", "", plain, []*Op{did(Acquire, 10, 20, Unknown, 0), late(TimedOut)}},
		{"a release without effect", "answers", plain, []*Op{first, freed(Released).on(1, 1), late(TimedOut).on(1, 2)}},
		{"not held, and in the way", "answers", plain, []*Op{first, freed(Unknown), freed(NotHeld).on(1, 1), late(TimedOut).on(1, 2)}},
		{"a deposed leader missed it", "", plain, []*Op{first, freed(Released).on(1, 1), late(TimedOut).on(2, 1)}},

		{"granted behind its recall", "recalls", plain, []*Op{did(Recall, 1, 5, NotHeld, 0), first}},
		{"behind a refused one", "", plain, []*Op{did(Recall, 1, 5, Refused, 0), first}},
		{"timed out behind it", "", plain, []*Op{did(Recall, 1, 5, NotHeld, 0), late(TimedOut).waiting(20)}},

		{"a refused acquire takes a token", "refusals", plain, []*Op{first, late(Refused), got(70, 80, 3).of("j")}},
		{"an unanswered one does", "", plain, []*Op{first, late(Unknown), got(70, 80, 3).of("j")}},
		{"one of the round before does", "", History{Stragglers: 1}, []*Op{first, got(70, 80, 3).of("j")}},
		{"it takes two", "refusals", plain, []*Op{first, late(Unknown), got(70, 80, 3).of("j"), got(70, 80, 5).of("i")}},
		{"before it is sent", "refusals", plain, []*Op{first, late(Unknown), got(30, 40, 3).of("j")}},
		{"before a larger token arrives", "refusals", plain, []*Op{first, late(Unknown), got(30, 80, 3).of("j"), got(30, 40, 4).of("i")}},
		{"nothing happens", "", strict(0), nil},
		{"the first token reaches nobody", "refusals", strict(2), []*Op{got(10, 20, 2)}},
		{"but an unanswered acquire", "", strict(2), []*Op{did(Acquire, 1, 5, Unknown, 0), got(10, 20, 2)}},
		{"which is sent too late", "refusals", strict(2), []*Op{late(Unknown), got(10, 20, 2)}},
		{"the last token reaches nobody", "refusals", strict(2), []*Op{first}},
		{"but a late unanswered acquire", "", strict(2), []*Op{first, late(Unknown)}},
		{"which takes the first one too", "refusals", strict(3), []*Op{did(Acquire, 1, 5, Unknown, 0), got(10, 20, 2)}},
		{"tokens jump twice for one loss", "refusals", lost, []*Op{first, got(70, 80, 900).of("j"), got(70, 80, 902).of("i")}},
	} {
		c.h.Ops = c.ops
		if found := c.h.Problems(); strings.Join(slices.Sorted(maps.Keys(found)), " ") != c.foundBy {
			t.Errorf("%s: want it found by %q, got %q", c.name, c.foundBy, found)
		}
	}
}
