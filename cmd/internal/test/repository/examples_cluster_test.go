//go:build linux && clusters

package repository

import (
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// The examples of the cluster commands take its addresses from the environment, as make cluster and
// docs/operation/cluster.md set it.
func TestExamplesOfHelpForACluster(t *testing.T) {
	t.Parallel()
	script, folder := threeNodes(t), t.TempDir()
	var said rig.Buffer
	nodes := script(folder, freeOffset(t))
	nodes.Stdout, nodes.Stderr = &said, &said
	if err := nodes.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nodes.Wait() })
	rig.Eventually(t, "the nodes to be ready", func() bool {
		return strings.Contains(said.String(), "Three nodes are ready")
	})
	c := openTerminal(t, t.TempDir(), commandPath(t))
	c.paste(". " + folder + "/env")
	for _, command := range commandNames(t) {
		switch {
		case command == "cluster refound": // it refuses a cluster that serves
			wrote, _ := c.paste(strings.TrimSpace(helpExample(t, command)) + "; test $? = 1")
			if !strings.Contains(strings.Join(wrote, "\n"), "the cluster is not lost") {
				t.Errorf("the example of %s says %q", command, wrote)
			}
		case strings.HasPrefix(command, "cluster "):
			c.paste(helpExample(t, command))
		}
	}
}
