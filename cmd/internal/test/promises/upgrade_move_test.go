//go:build linux && clusters

package promises

import (
	"os"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// The nodes have TICKETING_PEERS, and the variable that the chart and compose.yaml of the release set. The nodes that
// stay get the new list only with their upgrade. The chaos story folder_upgrades does the same with TICKETING_NODES.
func TestAClusterWithAMovedSeatUpgrades(t *testing.T) {
	old := os.Getenv("OLD_BINARY")
	if old == "" {
		t.Skip("needs an earlier release in OLD_BINARY: .ci/older runs it")
	}
	c := rig.NewClusterOf(t, old, 3)
	c.Env = append(c.Env, "TICKETING_WHEN_EMPTY=wait")
	c.StartAll()
	c.AwaitRosters()

	left, moved := c.Nodes[1], rig.NewNode(t, 2)
	clientEnv := []string{c.ClientEnv()[0] + "," + moved.Client}
	expectKept := holdKeys(t, []*caller{startCaller(t, old, clientEnv), startCaller(t, rig.Binary(t), clientEnv)})
	c.Kill(left)
	c.AwaitSuccessor(left)
	c.Control("replace", "--seat", "2", "--peer-addr", moved.Peer).Expect(t, 0)
	c.Nodes[1] = moved
	c.StartLate(moved)

	for _, n := range c.Nodes {
		n.Process.Signal(syscall.SIGTERM)
		n.Process.Await().Expect(t, 0)
		n.Binary = rig.Binary(t)
		c.StartLate(n)
	}
	expectKept()

	left.Binary = rig.Binary(t)
	c.Start(left).Await().Said(t, "the old machine with the new list", 78, "keep this node stopped")
}
