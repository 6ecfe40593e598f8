package bench

import (
	"fmt"
	"strings"
)

func (l *lab) clusterDeep() {
	c := l.startCluster(nil)
	s := c.loaded(nil, l.load(4, 512))
	l.peak = s.Rate
	l.report("three nodes, deep pipelines", "over 400,000 requests/s, aim 1,000,000", s.Rate > 400_000, s.conditions,
		"%s", rateAndCost(s))
	var peaks []string
	met := true
	for _, n := range c.nodes {
		_, peak := residentBytes(n.pid())
		peaks = append(peaks, megabytes(peak))
		met = met && peak < 25e6
	}
	l.report("RSS of each node in that load, peak", "under 25 MB", met, s.conditions, "%s", strings.Join(peaks, ", "))
}

func (l *lab) clusterLatency() {
	l.latencyRow("three nodes, one client", 4, func(p places, load Load) sample {
		c := l.startCluster(p.servers)
		defer c.stop()
		return c.loaded(p.load, load)
	})
}

func (l *lab) clusterWorkers() {
	c := l.startCluster(nil)
	for _, row := range []struct {
		what                  string
		connections, inFlight int
		budget                float64 // pairs/s; 0: none
	}{
		{"1 worker", 1, 1, 3_755},
		{"64 workers on one connection, as those of a Broker are", 1, 64, 105_150},
		{"64 workers, a connection each", 64, 1, 0},
	} {
		s := c.loaded(nil, l.load(row.connections, row.inFlight))
		budget := "-"
		if row.budget > 0 {
			budget = fmt.Sprintf("at least %s pairs/s", thousands(row.budget))
		}
		l.offPage().report("three nodes, "+row.what, budget, s.Rate/2 >= row.budget, s.conditions,
			"%s pairs/s (p50 %s, p99 %s)", thousands(s.Rate/2), micros(s.Latency.P50), micros(s.Latency.P99))
	}
}
