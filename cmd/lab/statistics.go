//go:build linux

package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// samples returns the independent values of FIGURE, or of the ratio FIGURE/FIGURE in each round. The slices of one set
// of processes share its luck, such as the place of its memory. So each set counts only once, with its median.
func (c cell) samples(figure string) (samples []float64) {
	above, below, isRatio := strings.Cut(c.resolve(figure), "/")
	values := c.Figures[above]
	if isRatio {
		ours, theirs := values, c.Figures[below]
		values = nil
		for i := range min(len(ours), len(theirs)) {
			values = append(values, ours[i]/theirs[i])
		}
	}
	for set := range slices.Chunk(values, max(c.Rounds, 1)) {
		samples = append(samples, median(set))
	}
	return samples
}

// median returns the middle value, or the mean of the two middle ones. Of no values it is 0.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// An interval holds the true median with a confidence of at least 95 %.
type interval struct{ low, high float64 }

// medianInterval needs six samples, and assumes nothing about their distribution. Each sample lies below the true
// median with a chance of one half, so the number of those that do is binomial. The interval leaves out as many
// samples at each end as keep the chance of a miss on that side within 2.5 %. It is rounded outwards.
func medianInterval(samples []float64) (_ interval, found bool) {
	n := len(samples)
	leftOut := -1
	exactly := math.Pow(0.5, float64(n)) // This is the chance that exactly leftOut+1 samples lie below the median.
	for miss := exactly; miss <= 0.025; miss += exactly {
		leftOut++
		exactly *= float64(n-leftOut) / float64(leftOut+1)
	}
	if leftOut < 0 {
		return interval{}, false
	}
	sorted := slices.Sorted(slices.Values(samples))
	low, high := sorted[leftOut], sorted[n-1-leftOut]
	return interval{roundRatio(low, math.Floor), roundRatio(high, math.Ceil)}, true
}

// roundRatio keeps three digits, or two of a ratio below 1. The direction is math.Floor, math.Round or math.Ceil.
func roundRatio(v float64, direction func(float64) float64) float64 {
	if v <= 0 {
		return 0
	}
	unit := math.Pow(10, math.Floor(math.Log10(v))-2)
	if v < 1 {
		unit *= 10
	}
	units := round(v/unit, 9) // 1.1/0.01 is not quite 110.
	return round(direction(units)*unit, 3)
}

func (i interval) overlaps(other interval) bool { return i.low <= other.high && other.low <= i.high }

func (i interval) String() string { return fmt.Sprintf("%s–%s", number(i.low, 3), number(i.high, 3)) }

// verdict says what the interval of a ratio shows about the side above the line. The end of the figure's name tells
// whether it is a time, a cost or a rate.
func (i interval) verdict(figure string) string {
	above, below := "faster", "slower"
	switch {
	case strings.HasSuffix(figure, "_ms"):
		above, below = below, above
	case strings.HasSuffix(figure, "_us"):
		above, below = "more", "less"
	}
	switch {
	case i.low > 1:
		return above
	case i.high < 1:
		return below
	}
	return "tie"
}
