package lock

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/wire"
)

// These are the model's rules for jobs, as docs/internals/protocol-once.md states them.

// What runs with jobs must see.
const (
	groupIsFull      = "a group is refused a mark, and another would get one"
	undecidedRefuses = "a mark is refused because of an undecided one"
	roundIsAbandoned = "a machine meets its own abandoned round"
	nameIsAbandoned  = "a machine meets its own abandoned lead of a job's name"
	leadIsNoJob      = "a machine meets its own abandoned lead, which is no job"
	machineIsAnother = "a machine meets the abandoned job of another"
)

var modelRoundEnd = regexp.MustCompile(`^(.+)@\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$`)

func modelRound(key string) (name string, isRound bool) {
	if match := modelRoundEnd.FindStringSubmatch(key); match != nil {
		return match[1], true
	}
	return "", false
}

func modelGroup(key string) string {
	if group, _, ok := strings.Cut(key, "/"); ok {
		return group + "/"
	}
	return ""
}

func (m *model) mayMark(key string) bool {
	var marked, proposed []string
	for name, k := range m.keys {
		if k.holder.isMark() {
			marked = append(marked, name)
		}
	}
	for _, p := range m.pending {
		if p.marks {
			proposed = append(proposed, string(p.c.Key))
		}
	}
	fits := func(key string, marks []string) bool {
		own := 0
		for _, other := range marks {
			if modelGroup(other) == modelGroup(key) {
				own++
			}
		}
		return own < 9*(m.limits.Keys/2-len(marks))
	}
	all := slices.Concat(marked, proposed)
	if fits(key, all) {
		return true
	}
	if fits("another/job", all) {
		m.seen[groupIsFull]++
	}
	if fits(key, marked) {
		m.seen[undecidedRefuses]++
	}
	return false
}

// isAbandoned reports whether a refusal of key shows no holder to the session asker.
func (m *model) isAbandoned(key string, asker Session) bool {
	h := m.key(key).holder
	if h == nil || !h.isLead || h.session == 0 || m.sessions[h.session] {
		return false
	}
	machine := func(s Session) string { return m.hosts[s] + " " + strings.Split(m.names[s], "[")[0] }
	_, isRound := modelRound(key)
	event := leadIsNoJob
	switch {
	case machine(asker) != machine(h.session):
		event = machineIsAnother
	case isRound:
		event = roundIsAbandoned
	case m.jobs[key]:
		event = nameIsAbandoned
	}
	m.seen[event]++
	return event == roundIsAbandoned || event == nameIsAbandoned
}

// modelJobKeys are a job's name, two of its rounds, a round of another group, and a lead that is no job.
var modelJobKeys = []string{"b", "b" + firstRound, "b" + secondRound, "f/b" + firstRound, "service"}

// addMarks gives the manager, the replica and the model so many marks of keys without a slash.
func (r *modelRun) addMarks(count int) {
	for i := range count {
		key := fmt.Append(nil, "old", i)
		for _, c := range []Command{
			{Kind: KindLead, Key: key, Owner: 99, LeaseMillis: 3000},
			{Kind: KindExtend, Key: key, Token: r.model.counter + 1, LeaseMillis: wire.MaxMarkMillis},
		} {
			r.replicate(r.now, &c)
			r.m.Apply(r.now, &c)
			r.model.apply(r.now, c)
		}
	}
	r.m.EndBatch(r.now)
	r.model.endBatch(r.now)
}

// TestJobsAgainstNaiveModel begins with 8 of 10 marks, so that one more fills the share of their group.
func TestJobsAgainstNaiveModel(t *testing.T) {
	seeds := uint64(20)
	if testing.Short() {
		seeds = 2
	}
	seen := map[string]int{}
	for name, odds := range modelOdds {
		for seed := range seeds {
			t.Run(fmt.Sprint(name, "/seed ", seed), func(t *testing.T) {
				r := newModelRun(t, &seeded{rand.New(rand.NewPCG(seed, 0)), 1000}, odds)
				r.leads, r.jobs = true, true
				r.m.limits.Keys, r.model.limits.Keys = 20, 20
				r.model.seen = seen
				r.addMarks(8)
				r.run(10)
			})
		}
	}
	t.Log(seen)
	for _, rule := range []string{
		groupIsFull, undecidedRefuses, roundIsAbandoned, nameIsAbandoned, leadIsNoJob, machineIsAnother,
	} {
		if seen[rule] == 0 && !testing.Short() {
			t.Errorf("this has never happened: %s", rule)
		}
	}
}
