package torture

import (
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/history"
)

// Each request takes 10 ms, and a grant has a lease of a second.
func TestPorcupineRejectsWhatNoLockDoes(t *testing.T) {
	const ms = time.Millisecond
	did := func(sent time.Duration, a history.Answer, token uint64) *history.Op {
		o := &history.Op{Kind: history.Release, Sent: sent * ms, Ended: (sent + 10) * ms, Answer: a, Token: token}
		if a == history.Granted {
			o.Kind, o.Deadline = history.Acquire, o.Sent+time.Second
		}
		return o
	}
	for name, c := range map[string]struct {
		then  []*history.Op // These operations follow the grant of token 2.
		wrong bool
	}{
		"one after the other":     {[]*history.Op{did(20, history.Released, 2), did(40, history.Granted, 3)}, false},
		"a lease ends":            {[]*history.Op{did(1000, history.Granted, 3)}, false},
		"two holders":             {[]*history.Op{did(40, history.Granted, 3)}, true},
		"tokens fall":             {[]*history.Op{did(2000, history.Granted, 1)}, true},
		"a token is repeated":     {[]*history.Op{did(2000, history.Granted, 2)}, true},
		"a refused release frees": {[]*history.Op{did(20, history.Refused, 2), did(40, history.Granted, 3)}, true},
		"a lock is forgotten":     {[]*history.Op{did(20, history.NotHeld, 2)}, true},
		"released twice":          {[]*history.Op{did(20, history.Released, 2), did(20, history.Released, 2)}, true},
		"released by a stranger":  {[]*history.Op{did(20, history.Released, 9)}, true},
		"a lock comes back":       {[]*history.Op{did(2000, history.NotHeld, 2), did(2020, history.Released, 2)}, true},
	} {
		found := problems(&history.History{Ops: append(c.then, did(1, history.Granted, 2))})["porcupine"]
		if len(found) > 0 != c.wrong {
			t.Errorf("%s: found %q", name, found)
		}
	}
}

// In a failover, many clients wait for longer than a lease, so each of their grants may follow any other.
func TestPorcupineOrdersManyGrantsThatOverlap(t *testing.T) {
	const clients = 64
	h := &history.History{}
	for i := range clients {
		sent := time.Duration(i) * time.Millisecond
		h.Ops = append(h.Ops, &history.Op{
			Kind: history.Acquire, Sent: sent, Ended: time.Minute, Deadline: sent + time.Second,
			Answer: history.Granted, Token: uint64(i + 2),
		})
	}
	h.Ops[clients-1].Token = 1 // The client that asked last was served first.
	if found := problems(h)["porcupine"]; len(found) > 0 {
		t.Errorf("found %q", found)
	}
}
