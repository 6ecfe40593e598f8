package bench

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ticketing.internal/client"
)

// cluster is three nodes on loopback.
type cluster struct {
	*lab
	nodes   []*child // in seats 1, 2 and 3
	environ []string // of commands
	broker  *client.Broker
	term    uint64 // the highest that leader has seen
}

// startCluster bootstraps a cluster with its own binary, so that this works for other versions too.
func (l *lab) startCluster(cpus []int) *cluster {
	l.t.Helper()
	var peers, seats, addrs []string
	for seat := 1; seat <= 3; seat++ {
		peers = append(peers, freeAddress())
		seats = append(seats, "--seat", fmt.Sprintf("%d=%s", seat, peers[seat-1]))
	}
	secret := "TICKETING_CLUSTER_SECRET=" + rand.Text()
	c := &cluster{lab: l, environ: []string{secret, "TICKETING_PEERS=" + strings.Join(peers, ",")}}
	credential := c.run(append([]string{"cluster", "init"}, seats...)...)
	dir := l.t.TempDir()
	for i, peer := range peers {
		node := l.startServer(cpus, secret, "TICKETING_PEER_LISTEN="+peer, fmt.Sprintf("TICKETING_SEAT=%d", i+1), "TICKETING_BOOTSTRAP="+credential,
			"TICKETING_STATE_DIR="+filepath.Join(dir, fmt.Sprint(i+1)), "TICKETING_ALLOW_VOLATILE_STATE_DIR=yes")
		c.nodes = append(c.nodes, node)
		addrs = append(addrs, node.addr)
	}
	var err error
	c.broker, err = client.New(client.Config{Addrs: addrs})
	l.must(err)
	l.t.Cleanup(func() { c.broker.Close() })
	return c
}

// run runs a command of the operator, and returns what it prints.
func (c *cluster) run(args ...string) string {
	c.t.Helper()
	cmd := c.command(args...)
	cmd.Env = append(cmd.Env, c.environ...)
	out, err := cmd.Output()
	if exit, ok := err.(*exec.ExitError); ok {
		c.t.Fatalf("%v: %v\n%s", args, err, exit.Stderr)
	}
	c.must(err)
	return strings.TrimSpace(string(out))
}

// stop ends the nodes, whatever they do.
func (c *cluster) stop() {
	c.broker.Close()
	for _, n := range c.nodes {
		n.kill()
	}
}

// leader waits until one of the nodes leads and the others follow it, and returns all of them, the leader first.
func (c *cluster) leader() []*child {
	c.t.Helper()
	admin := http.Client{Timeout: time.Second}
	var order []*child
	c.eventually("a leader that all follow", func() bool {
		order = nil
		led := false
		for _, n := range c.nodes {
			var status struct {
				Role  string
				Ready bool
				Term  uint64
			}
			response, err := admin.Get(n.admin + "/status")
			if err != nil {
				return false
			}
			err = json.NewDecoder(response.Body).Decode(&status)
			response.Body.Close()
			if err != nil || !status.Ready {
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

// loaded measures a load on the leader.
func (c *cluster) loaded(cpus []int, load Load) sample {
	c.t.Helper()
	return c.measure(cpus, load, false, c.leader()...)
}
