package bench

import "strings"

// clusterShare is the least share of a single server's pipelined rate that three nodes must reach on the same machine.
const clusterShare = 0.15

func (l *lab) clusterDeep() {
	c := l.startCluster(nil)
	leader := func(load Load) sample { return c.loaded(nil, load) }
	m := l.pairs(l.load(4, 512), leader, l.onServer(apart()), rates)
	l.peak = m.Rate
	l.reportRates("three nodes, deep pipelines, against one server", clusterShare, m)
	var nodes []string
	met := true
	for _, n := range c.leader() {
		used := readMemory(n.pid())
		nodes = append(nodes, used.String())
		met = met && used.peak < 25e6
	}
	l.report("memory of each node in that load, the leader first", "peak RSS under 25 MB", met, m.conditions,
		"%s", strings.Join(nodes, "; "))
}

func (l *lab) clusterLatency() { l.latencyRow("three nodes, one client", 4, l.onCluster) }

func (l *lab) clusterWorkers() {
	m := l.pairs(l.load(1, 64), l.onCluster(places{}), l.onServer(apart()), rates)
	l.reportRates("three nodes, 64 workers on one connection, against one server", clusterShare, m)
}

// clusterContended measures whether a long queue slows the hand-offs of a key.
func (l *lab) clusterContended() {
	cluster, load := l.onCluster(places{}), l.handOffs(256)
	load.Duration *= 2 // single pairs scatter widely, by where the scheduler puts the four processes
	m := l.pairs(load, cluster, cluster.with(l.handOffs(8)), rates)
	l.reportRates("three nodes, 256 clients on one key, against 8", 0.9, m)
}
