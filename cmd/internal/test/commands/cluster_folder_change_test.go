//go:build linux && clusters

package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// folderCluster is a cluster whose nodes run from copies of the folder node. They share this machine, so each is
// also given its seat and a state directory.
type folderCluster struct {
	clusterFolder
	peers   []string
	disks   map[string]string       // by peer address
	running map[string]*rig.Running // the same
}

func startFolderCluster(t *testing.T) *folderCluster {
	c := &folderCluster{disks: map[string]string{}, running: map[string]*rig.Running{}}
	c.peers = []string{freePeerAddr(t), freePeerAddr(t), freePeerAddr(t)}
	c.clusterFolder = newClusterFolder(t, "--nodes", strings.Join(c.peers, ","))
	c.restart(1, 2, 3)
	c.operate("cluster", "bootstrap", "--no-pause", "--max-lease", "3s").Expect(t, exitOK)
	return c
}

func (c *folderCluster) operate(args ...string) rig.Outcome {
	return rig.Run(c.t, quotedVariablesOf(c.t, c.dir), args...)
}

func (c *folderCluster) setList(peers ...string) {
	c.peers = peers
	c.update(strings.Join(peers, ",")).Expect(c.t, exitOK)
}

// restart starts or restarts the nodes of these seats with the present files, one after another.
func (c *folderCluster) restart(seats ...int) {
	for _, seat := range seats {
		peer := c.peers[seat-1]
		if old := c.running[peer]; old != nil {
			old.Signal(syscall.SIGTERM)
			old.Await().Expect(c.t, exitOK)
		} else {
			c.disks[peer] = c.t.TempDir()
		}
		files := c.t.TempDir()
		succeeds(c.t, os.CopyFS(files, os.DirFS(c.path("node"))))
		environ := append(variablesOf(c.t, filepath.Join(files, seatVariables)), fmt.Sprint("TICKETING_SEAT=", seat),
			"TICKETING_STATE_DIR="+c.disks[peer], "TICKETING_ALLOW_VOLATILE_STATE_DIR=yes", rig.ElectionTimeout)
		c.running[peer] = rig.Start(c.t, environ, "server")
		rig.Eventually(c.t, "the node to answer", func() bool {
			return strings.Contains(c.operate("status", "--json").Stdout, fmt.Sprintf(`"seat": %d`, seat))
		})
	}
}

func (c *folderCluster) awaitAllReady() {
	rig.Eventually(c.t, "all nodes to be ready", func() bool { return c.operate("status").Code == exitOK })
}

func TestSeatMovesToANodeWithTheSameFiles(t *testing.T) {
	t.Parallel()
	for _, oldOneRuns := range []bool{true, false} {
		t.Run(fmt.Sprint("the old node runs: ", oldOneRuns), func(t *testing.T) {
			t.Parallel()
			c := startFolderCluster(t)
			c.awaitAllReady()
			domain := bootstrapJSON(t, quotedVariablesOf(t, c.dir)).Domain
			old := c.running[c.peers[1]]
			if !oldOneRuns {
				old.Kill()
				rig.Eventually(t, "a move by the old list to fail", func() bool {
					o := c.operate("cluster", "replace", "--seat", "2")
					return o.Code == exitNegative && strings.Contains(o.Stderr, "The node there does not answer")
				})
			}
			c.setList(c.peers[0], freePeerAddr(t), c.peers[2])
			c.restart(2)
			c.running[c.peers[1]].AwaitLog("a cluster runs, and its seat 2 is at")
			c.operate("cluster", "replace", "--seat", "2").Said(t, "the move", exitOK, "has joined")
			c.operate("cluster", "replace", "--seat", "2").Said(t, "the same again", exitOK, "nothing was changed")
			if oldOneRuns {
				old.AwaitLog("a cluster runs, and its seat 2 is at")
			}
			c.restart(1, 3)
			c.awaitAllReady()
			if now := bootstrapJSON(t, quotedVariablesOf(t, c.dir)); now.Started || now.Domain != domain {
				t.Errorf("the cluster was %s, and is %+v", domain, now)
			}
		})
	}
}

func TestMoveThatNoNodeComesForFails(t *testing.T) {
	t.Parallel()
	c := startFolderCluster(t)
	c.awaitAllReady()
	c.setList(c.peers[0], c.peers[1], freePeerAddr(t))
	c.operate("cluster", "replace", "--seat", "3", "--valid", "1s").Said(t, "no node", exitNegative, "has not joined")
	c.operate("cluster", "replace", "--seat", "3", "--out", t.TempDir()).Said(t, "--out", exitUsage, "leave out --out")
}

func TestOneFolderGoesToFiveNodesAndBack(t *testing.T) {
	t.Parallel()
	c := startFolderCluster(t)
	three := slices.Clone(c.peers)
	for _, peers := range [][]string{append(three[:3:3], freePeerAddr(t), freePeerAddr(t)), three} {
		c.awaitAllReady()
		c.setList(peers...)
		c.restart([]int{1, 2, 3, 4, 5}[:len(peers)]...)
		c.operate("cluster", "bootstrap", "--start-over").Expect(t, exitOK)
		c.operate("lock", "--wait", "1m", "--lease", "3s", "job", "--", "true").Expect(t, exitOK)
		shown := c.operate("cluster", "status").Expect(t, exitOK).Stdout
		if strings.Count(shown, "voter") != len(peers) {
			t.Errorf("with %d hosts, the cluster is\n%s", len(peers), shown)
		}
	}
}
