package bench

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// measurement puts a load on something.
type measurement func(Load) sample

// pair is a sample, and that of its baseline right after it.
type pair struct {
	sample
	baseline sample
	ratio    float64
}

// pairs measures subject and baseline in turn, three times (in brief: once), and returns the pair with the median
// ratio.
func (l *lab) pairs(load Load, subject, baseline measurement, ratio func(subject, baseline sample) float64) pair {
	load.Duration = min(load.Duration, time.Second)
	var all []pair
	for range l.times(3) {
		s := subject(load)
		b := baseline(load)
		all = append(all, pair{s, b, ratio(s, b)})
	}
	slices.SortFunc(all, func(a, b pair) int { return cmp.Compare(a.ratio, b.ratio) })
	return all[len(all)/2]
}

func rates(s, baseline sample) float64     { return s.Rate / baseline.Rate }
func latencies(s, baseline sample) float64 { return s.Latency.P50 / baseline.Latency.P50 }

// onServer measures a fresh single server.
func (l *lab) onServer(p places) measurement {
	return func(load Load) sample { return l.alone(p, load) }
}

// onEcho measures a fresh bare echo server.
func (l *lab) onEcho(p places) measurement {
	return func(load Load) sample {
		echo := l.startEcho(p.servers)
		defer echo.Kill()
		return l.measure(p.load, load, true, echo)
	}
}

// onCluster measures the leader of a fresh cluster.
func (l *lab) onCluster(p places) measurement {
	return func(load Load) sample {
		c := l.startCluster(p.servers)
		defer c.stop()
		return c.loaded(p.load, load)
	}
}

// with returns a measurement that uses another load, for as long as the one that it is given.
func (m measurement) with(other Load) measurement {
	return func(load Load) sample {
		other.Duration = load.Duration
		return m(other)
	}
}

// reportRates reports a ratio of two rates, whose budget is least.
func (l *lab) reportRates(what string, least float64, m pair) {
	l.t.Helper()
	l.report(what, fmt.Sprintf("at least %g", least), m.ratio >= least, m.conditions,
		"%.2f (%s against %s requests/s; p50 %s, p99 %s; server %.3f us/request)", m.ratio,
		thousands(m.Rate), thousands(m.baseline.Rate), micros(m.Latency.P50), micros(m.Latency.P99), m.micros)
}
