package lock

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"ticketing.internal/wire"
)

// leadRequest makes an acquire of either key of two leads. Most are for the first lead, so that they meet.
func (r *modelRun) leadRequest() *wire.Request {
	name := "b"
	if r.c.pick(8) == 0 {
		name = strings.Repeat("e", 121)
	}
	waits := []uint32{0, 999, 1000, 1000, 1000, 5000, 120_000}
	q := &wire.Request{Owner: uint64(1 + r.c.pick(20)), Wait: waits[r.c.pick(len(waits))]}
	if r.c.pick(3) == 0 {
		q.Key, q.Lease = []byte(wire.LeadKey(name, 1)), []uint32{1000, 3000, 5000}[r.c.pick(3)]
	} else {
		q.Key, q.Lease = []byte(wire.LeadKey(name, 0)), []uint32{1000, 1000, 2999, 3000}[r.c.pick(4)]
	}
	return q
}

// noteParked tells the model which queues the manager has parked by now.
func (r *modelRun) noteParked() {
	var keys []string
	for id := r.m.records.next(0); id != 0; id = r.m.records.next(id) {
		if k := r.m.records.at(id); k.isParked() {
			keys = append(keys, string(r.m.keyOf(k)))
		}
	}
	r.model.parkedKeys = append(r.model.parkedKeys, keys)
}

// TestLeadsAgainstNaiveModel is the same for both keys of a lead. Any session may release a grant, as by force.
func TestLeadsAgainstNaiveModel(t *testing.T) {
	seeds := uint64(20)
	if testing.Short() {
		seeds = 2
	}
	seen := map[string]int{}
	for name, odds := range modelOdds {
		for seed := range seeds {
			t.Run(fmt.Sprint(name, "/seed ", seed), func(t *testing.T) {
				r := newModelRun(t, &seeded{rand.New(rand.NewPCG(seed, 0)), 2000}, odds)
				r.leads, r.model.seen = true, seen
				r.run(10)
			})
		}
	}
	for _, rule := range []string{
		"a hand-off parks", "a parked queue is woken", "a leader passes a parked queue", "a refusal shows key 1",
		"a place is restored", "a shared place is kept", "a kept place is better", "an inherited place is better",
	} {
		if seen[rule] < int(seeds) {
			t.Errorf("%q has happened only %d times", rule, seen[rule])
		}
	}
}
