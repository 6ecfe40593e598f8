package bench

import (
	"slices"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/rig"
)

// electionTimeout is what the nodes are set to, and the baseline of the rows about leaders. It equals the default.
const electionTimeout = 250 * time.Millisecond

// cluster is three nodes on loopback.
type cluster struct {
	*lab
	rig    *rig.Cluster
	nodes  []*child // in seats 1, 2 and 3
	broker *client.Broker
	term   uint64 // the highest that leader has seen
}

// startCluster bootstraps a cluster with its own binary, so that this works for other versions too.
func (l *lab) startCluster(cpus []int) *cluster {
	l.t.Helper()
	c := &cluster{lab: l, rig: rig.NewClusterOf(l.t, l.binary, 3)}
	c.rig.Env = append(c.rig.Env, "TICKETING_LOG_LEVEL=error", "TICKETING_ELECTION_TIMEOUT="+electionTimeout.String())
	for _, n := range c.rig.Nodes {
		l.bound(cpus, func() { c.nodes = append(c.nodes, &child{c.rig.Start(n), n.Client, "http://" + n.Admin}) })
	}
	var err error
	c.broker, err = client.New(client.Config{Addrs: c.rig.ClientAddrs()})
	l.must(err)
	l.t.Cleanup(func() { c.broker.Close() })
	return c
}

// leader waits until one of the nodes leads and the others follow it, and returns all of them, the leader first.
func (c *cluster) leader() (order []*child) {
	c.t.Helper()
	rig.Eventually(c.t, "a leader that all follow", func() (led bool) {
		order = nil
		for i, n := range c.nodes {
			status, ok := c.rig.View(c.rig.Nodes[i])
			if !ok || !status.Ready {
				return false
			}
			c.term = max(c.term, status.Term)
			if status.Role == "leader" {
				order, led = slices.Insert(order, 0, n), true
			} else {
				order = append(order, n)
			}
		}
		return led // two that both call themselves leader are not both ready
	})
	return order
}

// stop ends the nodes, whatever they do.
func (c *cluster) stop() {
	c.broker.Close()
	for _, n := range c.nodes {
		n.Kill()
	}
}

// loaded measures a load on the leader.
func (c *cluster) loaded(cpus []int, load Load) sample {
	c.t.Helper()
	return c.measure(cpus, load, false, c.leader()...)
}
