//go:build linux

package main

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The ranks are those of the usual tables for the sign test.
func TestTheIntervalHasTheRanksOfTheSignTest(t *testing.T) {
	for n, want := range map[int]interval{
		0: {}, 5: {}, 6: {1, 6}, 8: {1, 8}, 9: {2, 8}, 12: {3, 10}, 40: {14, 27}, 100: {40, 61},
	} {
		var ranks []float64
		for _, rank := range rand.Perm(n) {
			ranks = append(ranks, float64(rank+1))
		}
		if got, found := medianInterval(ranks); got != want || found != (n >= fewestSets) {
			t.Errorf("%d samples give %v, %v; want %v", n, got, found, want)
		}
	}
}

// Both sides are equally fast here, but each process has its own luck, and each round its own speed of the machine.
func TestEqualSidesTieInSpiteOfLuck(t *testing.T) {
	const trials, sets, rounds = 1000, 12, 4
	random := rand.New(rand.NewPCG(1, 2))
	factor := func(spread float64) float64 { return math.Exp(spread * random.NormFloat64()) }
	var ties, tiesOfSlices int
	for range trials {
		c := cell{Rounds: rounds, Figures: map[string][]float64{}}
		for range sets {
			ours, theirs := factor(0.2), factor(0.2)
			for range rounds {
				speed := factor(1)
				c.Figures["a"] = append(c.Figures["a"], speed*ours*factor(0.05))
				c.Figures["b"] = append(c.Figures["b"], speed*theirs*factor(0.05))
			}
		}
		if i, _ := medianInterval(c.samples("a/b")); i.verdict("a/b") == "tie" {
			ties++
		}
		c.Rounds = 1
		if i, _ := medianInterval(c.samples("a/b")); i.verdict("a/b") == "tie" {
			tiesOfSlices++
		}
	}
	if ties < trials*95/100 || ties > trials*99/100 {
		t.Errorf("%d of %d trials tie, want 95 to 99 %%", ties, trials)
	}
	if tiesOfSlices > trials*80/100 {
		t.Errorf("%d of %d trials tie if each slice counts, so the luck is too small", tiesOfSlices, trials)
	}
}

// ratios returns a cell with one set for each ratio. The machine has another speed in each.
func ratios(name string, n int, above, below string, values ...float64) result {
	var runs []figures
	for i, ratio := range values {
		speed := math.Pow(10, float64(i%3))
		runs = append(runs, figures{above: ratio * speed, below: speed})
	}
	return resultOf(name, n, runs...)
}

func TestTheWordsFollowFromTheInterval(t *testing.T) {
	for _, c := range []struct {
		unit   string
		values []float64
		want   string
	}{
		{"", []float64{3.5, 3.6, 3.7, 3.7, 3.8, 3.9}, "3.7 (3.5–3.9) faster"},
		{"", []float64{0.45, 0.5, 0.5, 0.5, 0.5, 0.99}, "0.5 (0.45–0.99) slower"},
		{"", []float64{0.97, 1.2, 1.2, 1.2, 1.2, 1.3}, "1.2 (0.97–1.3) tie"},
		{"", []float64{1.004, 1.1, 1.1, 1.1, 1.1, 1.101}, "1.1 (1–1.11) tie"},
		{"", []float64{1.02, 1.03, 1.03, 1.03, 1.04, 1.1}, "1.03 (1.02–1.1) faster"},
		{"_ms", []float64{1.7, 1.8, 1.8, 1.8, 1.8, 1.9}, "1.8 (1.7–1.9) slower"},
		{"_us", []float64{0.2, 0.25, 0.25, 0.25, 0.25, 0.3}, "0.25 (0.2–0.3) less"},
		{"", []float64{9, 9, 9, 9, 9}, "9 (too few runs)"},
	} {
		all := results{"part": ratios("cell", 0, "a"+c.unit, "b"+c.unit, c.values...)}
		figure := "a" + c.unit + "/b" + c.unit
		if got := all.figures("part cell", figure); got != c.want {
			t.Errorf("%s %v: got %q, want %q", figure, c.values, got, c.want)
		}
	}
}

func TestRoundsAreShuffledAndPaired(t *testing.T) {
	const rounds = 100
	var order []string
	var participants []participant
	for _, name := range []string{"a", "b", "c"} {
		participants = append(participants, participant{cell{Name: "row"}, func() figures {
			round := len(order) / 3
			order = append(order, name)
			return figures{name: float64(round)}
		}})
	}
	c := playRounds(rounds, participants).Cells[0]
	a := c.Figures["a"]
	if c.Rounds != rounds || len(a) != rounds || !slices.Equal(a, c.Figures["b"]) || !slices.Equal(a, c.Figures["c"]) {
		t.Errorf("runs with the same index are from different rounds: %+v", c)
	}
	orders := map[string]bool{}
	for round := range slices.Chunk(order, 3) {
		orders[strings.Join(round, "")] = true
	}
	if len(orders) < 4 {
		t.Errorf("the rounds have only the orders %v", orders)
	}
}

func TestOverlapsWithThePublishedRunAreCounted(t *testing.T) {
	run := func(alone, many float64) results {
		r := ratios("goroutines", 1, "watched", "rueidis", alone, alone, alone, alone, alone, alone+0.2)
		r.add(ratios("goroutines", 64, "watched", "rueidis", many, many, many, many, many, many+0.2).Cells[0])
		return results{"go": r}
	}
	var out strings.Builder
	if err := run(1.1, 4).printAgreement(&out, run(1, 3)); err != nil || !strings.Contains(out.String(), "1 of 2 ") {
		t.Errorf("got error %v and\n%s", err, &out)
	}
}

// The rival b has the highest median, but a is ahead of us in two of the three rounds.
func TestARatioIsAgainstTheRivalThatGivesTheLowest(t *testing.T) {
	c := cell{Figures: map[string][]float64{"ours": {10, 20, 40}, "a": {12, 19, 48}, "b": {9, 22, 36}}}
	for figure, want := range map[string]string{"ours/missing,b,a": "ours/a", "missing,a,b": "b"} {
		if got := c.resolve(figure); got != want {
			t.Errorf("%s is resolved to %s, want %s", figure, got, want)
		}
	}
}
