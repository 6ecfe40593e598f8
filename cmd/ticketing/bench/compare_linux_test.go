package bench

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"
)

// worse is the share by which a version may be worse than its base: less is noise.
const worse = 0.03

// TestCompare measures this version and an earlier one in turn, with the same load, and says which rows have become worse. It needs
// nothing of the earlier one but its binary.
func TestCompare(t *testing.T) {
	base, head := newLab(t, "BENCH_BASE", time.Second), newLab(t, "BENCH_BINARY", time.Second)
	runs, err := strconv.Atoi(cmp.Or(os.Getenv("BENCH_RUNS"), "10"))
	if err != nil || runs < 1 {
		t.Fatalf("BENCH_RUNS: want a number of at least 1, and not %q", os.Getenv("BENCH_RUNS"))
	}
	fmt.Printf("%s; %s\n%d runs of each version, in turn. `new / base` is the median of the ratios, with the least and the greatest.\n"+
		"`other` is how many processors other processes kept busy meanwhile.\n\n",
		time.Now().UTC().Format("2006-01-02 15:04 UTC"), machineName(), runs)
	fmt.Print("| what | load | base | new | new / base | verdict | other |\n|---|---|---|---|---|---|---|\n")
	one, many := head.load(1, 1), head.load(4, 512)
	var names []string
	chosen := false
	for _, row := range []struct {
		name   string
		load   Load
		places places
		start  func(*lab, places) measurement
		memory bool // the peak RSS is compared, not the requests/s
	}{
		{name: "4x512", load: many, places: apart(), start: (*lab).onServer},
		{name: "million", load: head.amongMillion(), places: apart(), start: (*lab).onFullServer},
		{name: "4x64", load: head.load(4, 64), places: apart(), start: (*lab).onServer},
		{name: "50x1", load: head.load(50, 1), places: apart(), start: (*lab).onServer},
		{name: "1x1-one-processor", load: one, places: together(), start: (*lab).onServer},
		{name: "contended", load: head.handOffs(8), places: apart(), start: (*lab).onServer},
		{name: "memory", load: many, places: apart(), start: (*lab).onServer, memory: true},
		{name: "three-nodes-4x512", load: many, start: (*lab).onCluster},
		{name: "three-nodes-1x1-one-processor", load: one, places: together(), start: (*lab).onCluster},
	} {
		names = append(names, row.name)
		t.Run(row.name, func(t *testing.T) {
			chosen = true
			others, load := 0.0, ""
			figure := func(s sample) float64 {
				if row.memory {
					return float64(s.memory.peak)
				}
				return s.Rate
			}
			var before, after, ratios []float64
			for range runs {
				measured := t.Run("run", func(t *testing.T) { // its servers end with it
					base.t, head.t = t, t
					m := head.pairs(row.load, row.start(head, row.places), row.start(base, row.places),
						func(s, baseline sample) float64 { return figure(s) / figure(baseline) })
					load = m.load
					others += m.others / float64(runs)
					before = append(before, figure(m.baseline))
					after = append(after, figure(m.sample))
					ratios = append(ratios, m.ratio)
				})
				if !measured {
					return
				}
			}
			ratio := median(ratios)
			show, lost := func(x float64) string { return thousands(x) + " requests/s" }, 1-ratio
			if row.memory {
				show, lost = func(x float64) string { return megabytes(int64(x)) }, ratio-1
			}
			verdict := "as good"
			if lost > worse {
				verdict = "**worse**"
			}
			fmt.Printf("| %s | %s | %s | %s | %.3f (%.3f to %.3f) | %s | %.2f |\n", row.name, load, show(median(before)), show(median(after)),
				ratio, slices.Min(ratios), slices.Max(ratios), verdict, max(0, others))
			if lost > worse {
				t.Errorf("%s is worse than the base by %.1f %%", row.name, 100*lost)
			}
		})
	}
	if !chosen {
		failWithoutRows(t, names)
	}
}
