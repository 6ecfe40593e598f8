//go:build clusters

package commands

import (
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// Of the addresses of a cluster, the one of its leader is measured.
func TestBenchFindsTheLeader(t *testing.T) {
	t.Parallel()
	c := rig.NewCluster(t, 3)
	c.StartAll()
	leader := c.Leader()
	args := []string{"bench", "--duration", "100ms", "--connections", "2", "--addr", "127.0.0.1:1"}
	rig.Run(t, nil, append(args, "--addr", "127.0.0.1:2")...).
		Said(t, "nobody", exitUnreachable, "127.0.0.1:2: connect: connection refused", "name a server that serves")
	rig.Run(t, nil, append(args, "--addr", c.Others(leader)[0].Client)...).
		Said(t, "a follower", exitUnreachable, "does not lead; the leader is")
	for _, n := range append(c.Others(leader), leader) {
		args = append(args, "--addr", n.Client)
	}
	rig.Eventually(t, "bench to measure the leader", func() bool { // The leader may change meanwhile.
		o := rig.Run(t, nil, args...)
		return o.Code == exitOK && strings.HasPrefix(o.Stdout, c.Leader().Client+": ")
	})
}

// A leader whose machine vanishes keeps its connections, and says nothing any more. Who waits there asks the
// next leader. The tests of package client show, in fake time, that this takes less than the 15 s of a dead connection.
func TestLockLeavesALeaderThatIsSilent(t *testing.T) {
	t.Parallel()
	c := rig.NewCluster(t, 3, rig.Failover)
	c.StartAll()
	s := commandsFor(c)
	s.acquire("k")
	s.Start("lock", "--wait", "3m", "k", "--", "true")
	silent := c.AwaitWaiters(1)
	silent.Freeze()
	c.Nodes = c.Others(silent)
	c.AwaitWaiters(1)
}
