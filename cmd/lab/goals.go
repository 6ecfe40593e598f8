//go:build linux

package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// A bound is what the median of a figure, or of the ratio of two figures, is held against.
type bound struct {
	cell     string // cell has the form PART NAME N.
	figure   string // figure is FIGURE, or FIGURE/FIGURE for their ratio in each run.
	relation relation
	value    float64
}

type relation string

const (
	atLeast relation = "at least"
	atMost  relation = "at most"
	under   relation = "under"
)

func (r relation) holds(value, bound float64) bool {
	switch r {
	case atLeast:
		return value >= bound
	case atMost:
		return value <= bound
	}
	return value < bound
}

// floors say how much worse than the base a figure may be, by the end of its name. They leave room for the spread
// between runs. Own memory has the most, because it depends on when the collector last ran.
var floors = map[string]bound{
	"_per_s":   {relation: atLeast, value: 0.9},
	"_client":  {relation: atLeast, value: 0.97},
	"_peak_mb": {relation: atMost, value: 1.05},
	"_own_mb":  {relation: atMost, value: 1.15},
}

// pageCacheMB is how much the state of the page cache moves the RSS of one and the same program. The floor of a peak
// RSS allows for it on top of its share.
const pageCacheMB = 0.7

// limits hold in every release. Like a floor, a limit fails the run.
var limits = []bound{
	// The kernel cannot drop own memory. deploy/package/test-installed runs the server under a real limit.
	{"memory memory", "whole_own_mb", under, 3},
	{"memory memory", "whole_file_mb", under, 14},
	{"speed contended", "server_slowest_share", atLeast, 0.9},
	{"speed tails", "dead_p99_ms/healthy_p99_ms", atMost, 1.1},
	{"speed tails", "stopped_p99_ms/healthy_p99_ms", atMost, 1.1},
	{"pauses expiry", "longest_ms/acquiring_ms", atMost, 0.02},
	// These follow from the default election timeout of 250 ms.
	{"pauses killed", "median_ms", under, 200},
	{"pauses killed", "worst_ms", under, 1200},
	{"pauses stopped", "median_ms", under, 300},
	{"pauses stopped", "worst_ms", under, 400},
	{"pauses transferred", "worst_ms", under, 25},
	{"pauses starved", "worst_ms", under, 25_000},
	{"elections loaded", "elections", atMost, 0},
	{"elections stalled", "elections", atMost, 0},
	{"fleet killed 10000", "elections", atMost, 2},
	{"fleet killed 10000", "p99_s", atMost, 15},
	{"fleet killed 10000", "failed_releases", atMost, 0},
	{"fleet dead 10000", "elections", atMost, 2},
	{"fleet older 10000", "elections", atMost, 2},
	{"fleet restarted 4000", "elections", atMost, 4},
	{"fleet restarted 4000", "lost_leads", atMost, 0},
	{"fleet idle 19000", "peak_mb", atMost, 40},
}

// goals are what we aim for. A missed goal is shown, and the run still passes.
//
// Without pipelining, the kernel takes most of the time: a request to a cluster takes six sends over TCP, and a request
// to the echo takes two. With a million keys, each lookup misses the processor's cache, and lock/prefetch.go lets the
// misses of a batch overlap. With 256 clients on one key, each grant goes to a socket that has left the cache, but the
// length of the queue costs nothing.
func goals() []bound {
	all := []bound{
		{"speed deep", "server_per_s/echo_per_s", atLeast, 0.38},
		{"speed deep", "full_per_s/server_per_s", atLeast, 0.67},
		{"speed deep", "cluster_per_s/server_per_s", atLeast, 0.15},
		{"speed pipelined", "server_per_s/echo_per_s", atLeast, 0.5},
		{"speed many", "server_per_s/echo_per_s", atLeast, 0.85},
		{"speed workers", "cluster_per_s/server_per_s", atLeast, 0.15},
		{"speed latency", "server_p50_ms/echo_p50_ms", atMost, 1.15},
		{"speed latency", "cluster_p50_ms/echo_p50_ms", atMost, 4},
		{"speed latency-one-processor", "server_p50_ms/echo_p50_ms", atMost, 1.15},
		{"speed latency-one-processor", "cluster_p50_ms/echo_p50_ms", atMost, 4},
		{"speed contended", "server_per_s/echo_per_s", atLeast, 1.1}, // A hand-off is two requests.
		{"speed cluster-contended", "long_per_s/short_per_s", atLeast, 0.9},
		{"fleet killed 10000", "p99_s", atMost, 5},
		{"fleet dead 10000", "p99_s", atMost, 5},
		{"fleet killed 10000", "apart_s", atMost, 1},
		{"memory memory", "whole_scraped_own_mb", under, 4},
		{"memory cluster-memory", "whole_peak_mb", under, 25},
		{"memory cluster-memory", "whole_scraped_own_mb", under, 6},
		{"memory idle", "whole_peak_mb", under, 20},
		{"memory held", "whole_peak_mb", under, 140},

		{"go goroutines 512", "lock/frames", atLeast, 0.3},
		{"go goroutines 512", "watched-3/watched", atLeast, 0.55},
		{"go " + handlerScenario, "watched/" + fastest(""), atLeast, 1.2},
		{"lead free", "ticketing_per_s/etcd_per_s", atLeast, 1},
		{"lead contended", "ticketing_handed_per_s/etcd_handed_per_s", atLeast, 1},
		{"lead contended", "ticketing_max_ms/etcd_max_ms", atMost, 1},
		{"lead working", "ticketing_handed_per_s/etcd_handed_per_s", atLeast, 1},
		{"lead free-delayed", "ticketing_per_s/etcd_per_s", atLeast, 1.1},
		{"lead working-delayed", "ticketing_handed_per_s/etcd_handed_per_s", atLeast, 1.4},
		{"holder callers 1", "ticketing/etcd", atLeast, 2},
		{"holder callers 64", "ticketing/etcd", atLeast, 2},
		{"quiet paced 40", "ticketing_wakeups", atMost, 12},
		{"quiet paced 40", "ticketing_cpu_us/valkey_cpu_us", atMost, 1.5},
		{"quiet idle", "ticketing-3_wakeups", atMost, 500},
		{"delay delayed", "ticketing_p50_ms/limit_p50_ms", atMost, 1.15},
		{"delay delayed", "limit_per_s/ticketing-waiters_handed_per_s", atMost, 1.15},
	}
	for _, scenario := range libraryScenarios() {
		all = append(all, bound{"leadcost " + scenario, "lead/lock", atLeast, 0.6})
	}
	for _, scenario := range goLeadScenarios() {
		for _, ratio := range []string{"lead/lock", "mutex/lock", "lead-3/lock-3", "mutex-3/lock-3"} {
			all = append(all, bound{"leadcost " + scenario, ratio, atLeast, 0.85})
		}
	}
	// A client should at least tie with its fastest rival, on equal work.
	for _, n := range goroutines {
		scenario := fmt.Sprint("goroutines ", n)
		all = append(all,
			bound{"go " + scenario, "watched/" + fastest(""), atLeast, 1},
			bound{"go " + scenario, "tls-watched/" + fastest("tls-leased-"), atLeast, 1},
			bound{"go " + scenario, "lock/" + fastest(""), atLeast, 1},
			bound{"go " + scenario, "watched-3/" + fastest("redlock-"), atLeast, 1})
	}
	for _, lib := range libraries {
		if lib.HasPeer {
			all = append(all,
				bound{"languages " + lib.Name + " 1", "ticketing/" + lib.Peers(), atLeast, 1},
				bound{"languages " + lib.Name + " 64", "ticketing/" + lib.Peers(), atLeast, 1})
		}
	}
	return all
}

// floors returns a bound for each figure that was also measured of the base.
func (all results) floors() (bounds []bound) {
	for _, part := range slices.Sorted(maps.Keys(all)) {
		for _, c := range all[part].Cells {
			for _, theirs := range slices.Sorted(maps.Keys(c.Figures)) {
				ours, ofBase := strings.CutPrefix(theirs, basePrefix)
				for ending, floor := range floors {
					if ofBase && strings.HasSuffix(theirs, ending) {
						floor.cell, floor.figure = part+" "+c.label(), ours+"/"+theirs
						if ending == "_peak_mb" {
							floor.value += pageCacheMB / median(c.samples(theirs))
						}
						bounds = append(bounds, floor)
					}
				}
			}
		}
	}
	return bounds
}

// judge prints how the figures stand to their bounds. It fails if one is beyond its floor or its limit.
func (all results) judge(out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	var broken []string
	for _, kind := range []struct {
		name   string
		bounds []bound
	}{{"goal", goals()}, {"limit", limits}, {"floor", all.floors()}} {
		for _, b := range kind.bounds {
			b.figure = all.find(b.cell).resolve(b.figure)
			values := all.find(b.cell).samples(b.figure)
			if len(values) == 0 {
				continue
			}
			verdict := "met"
			if !b.relation.holds(median(values), b.value) {
				verdict = "MISSED"
				if kind.name != "goal" {
					broken = append(broken, b.cell+" "+b.figure)
				}
			}
			fmt.Fprintf(table, "%s\t%s\t%s\t(%s to %s)\t%s %s %.4g\t%s\n", b.cell, b.figure, number(median(values), 3),
				number(slices.Min(values), 3), number(slices.Max(values), 3), kind.name, b.relation, b.value, verdict)
		}
	}
	if broken != nil {
		return fmt.Errorf("these figures are beyond their floors or limits: %s", strings.Join(broken, "; "))
	}
	return nil
}
