//go:build unix

package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
)

// initCluster runs `ticketing cluster init` with these flags, and gives its credential to all nodes.
func initCluster(c *rig.Cluster, flags ...string) {
	c.T.Helper()
	args := append([]string{"cluster", "init"}, flags...)
	for _, n := range c.Nodes {
		args = append(args, "--seat", fmt.Sprintf("%d=%s", n.Seat, n.Peer))
	}
	c.Bootstrap = strings.TrimSpace(c.Run(args...).Expect(c.T, exitOK).Stdout)
	for _, n := range c.Nodes {
		n.Env = []string{"TICKETING_BOOTSTRAP=" + c.Bootstrap, fmt.Sprint("TICKETING_SEAT=", n.Seat)}
	}
}

// startWithRoster starts a cluster with that longest lease, and waits until every disk has noted its opening.
func startWithRoster(t *testing.T, maxLease string) *rig.Cluster {
	t.Helper()
	c := rig.NewCluster(t, 3)
	initCluster(c, "--max-lease", maxLease)
	c.StartAll()
	awaitRosters(c)
	return c
}

// awaitRoster waits until the state file of the node at that peer address has a roster.
func awaitRoster(t testing.TB, stateDir, peerAddr string) {
	t.Helper()
	rig.Eventually(t, "the marker has a roster", func() bool {
		file, _ := os.ReadFile(filepath.Join(stateDir, "ticketing.state"))
		return strings.Count(string(file), peerAddr) > 2 // Both slots name the node's address, and so does a roster.
	})
}

func killAll(c *rig.Cluster) {
	for _, n := range c.Nodes {
		c.Kill(n)
	}
}

func startEach(c *rig.Cluster, nodes ...*rig.Node) {
	for _, n := range nodes {
		c.Start(n)
	}
}

func wipe(t testing.TB, nodes ...*rig.Node) {
	t.Helper()
	for _, n := range nodes {
		if err := os.RemoveAll(filepath.Join(n.Dir, "state")); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitOpening waits until a leader has opened the cluster, and returns for how long it still grants nothing.
func awaitOpening(c *rig.Cluster) (pause time.Duration) {
	c.T.Helper()
	left := regexp.MustCompile(`^recovering: .* may run for (\w+) more`)
	rig.Eventually(c.T, "the cluster opens", func() bool {
		for _, n := range c.Nodes {
			v, _ := c.View(n)
			if found := left.FindStringSubmatch(v.WhyNotReady); v.Role == "leader" && found != nil {
				pause, _ = time.ParseDuration(found[1])
				return true
			}
			if v.Role == "leader" && v.Ready {
				return true
			}
		}
		return false
	})
	return pause
}

// The machines last ran a cluster with short leases. The cluster that was lost ran elsewhere, and had long ones.
func TestPauseAfterALossIsAtLeastTheNewLongestLease(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		flags []string
		pause time.Duration
	}{
		"with a limit":         {[]string{"--after-loss", "--max-lease", "200s"}, 200 * time.Second},
		"without a limit":      {[]string{"--after-loss"}, 250 * time.Second},
		"without --after-loss": {[]string{"--max-lease", "200s"}, 200 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			c := startWithRoster(t, "3s")
			killAll(c)
			initCluster(c, test.flags...)
			started := time.Now()
			startEach(c, c.Nodes...)
			if left := awaitOpening(c); left < test.pause-time.Since(started) || left > test.pause+time.Second {
				t.Errorf("the new cluster pauses for %v more, want %v", left, test.pause)
			}
		})
	}
}

// docs/reference/older.md and the help of `cluster init` state this limit of a bootstrap credential.
func TestBootstrapCredentialWorksAgainOnlyIfAllStateIsWiped(t *testing.T) {
	t.Parallel()
	c := startWithRoster(t, "200s")
	c.Run("cluster", "init", "--help").Said(t, "the help", exitOK, "If all of them are wiped", "with no pause")
	first, _ := c.View(c.Leader())
	acquire := func() rig.Outcome {
		return rig.Run(t, c.ClientEnv(), "acquire", "--wait", "30s", "--lease", "200s", "job")
	}
	acquire().Expect(t, exitOK)

	// One node that has kept its state is enough to keep the cluster from starting again.
	killAll(c)
	wipe(t, c.Nodes[1:]...)
	startEach(c, c.Nodes...)
	rig.Eventually(t, "the node with state advises a new cluster", func() bool {
		v, _ := c.View(c.Nodes[0])
		return strings.Contains(v.WhyNotReady, "cluster init")
	})
	for _, n := range c.Nodes {
		if v, _ := c.View(n); v.Ready {
			t.Errorf("seat %d is ready", n.Seat)
		}
	}

	killAll(c)
	wipe(t, c.Nodes...)
	startEach(c, c.Nodes...)
	pause := awaitOpening(c)
	if again, _ := c.View(c.Nodes[0]); pause != 0 || again.Domain != first.Domain {
		t.Fatalf("domain %s has become %s, with a pause of %v: correct the manual", first.Domain, again.Domain, pause)
	}
	acquire().Expect(t, exitOK) // The first lease still runs.

	// The manual's way is a new credential with --after-loss.
	killAll(c)
	wipe(t, c.Nodes...)
	initCluster(c, "--after-loss", "--max-lease", "200s")
	started := time.Now()
	startEach(c, c.Nodes...)
	if left := awaitOpening(c); left < 250*time.Second-time.Since(started) {
		t.Errorf("a cluster on empty disks pauses for %v more, want 250 s", left)
	}
}
