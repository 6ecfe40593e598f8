//go:build unix && clusters

package chaos

// These tests bring nodes into states in which they give advice, read the advice, and follow it.

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// awaitAdvice waits until /status of a node gives a reason that matches pattern, and returns the submatches.
func awaitAdvice(c *rig.Cluster, n *rig.Node, pattern string) (found []string) {
	c.T.Helper()
	advice := regexp.MustCompile(pattern)
	rig.Eventually(c.T, fmt.Sprintf("seat %d says %q", n.Seat, pattern), func() bool {
		v, _ := c.View(n)
		found = advice.FindStringSubmatch(v.WhyNotReady)
		return found != nil
	})
	return found
}

// awaitSurvey waits until `ticketing cluster refound --ask` says text.
func awaitSurvey(c *rig.Cluster, text string) {
	c.T.Helper()
	rig.Eventually(c.T, "the survey says "+text, func() bool {
		return strings.Contains(c.Control("refound", "--ask").Stdout, text)
	})
}

// restartWith kills a node, and starts it with these variables in place of its credential.
func restartWith(c *rig.Cluster, n *rig.Node, environ ...string) {
	c.Kill(n)
	n.Env = environ
	c.Start(n)
}

// refound runs `ticketing cluster refound`, is the supervisor of the nodes, and waits until they serve.
func refound(c *rig.Cluster) {
	c.T.Helper()
	command := rig.Start(c.T, c.Env, "cluster", "refound", "--timeout", "1m", "--peer", c.Nodes[0].Peer)
	for _, n := range c.Nodes {
		n.Process.Await()
		c.Start(n)
	}
	command.Await().Expect(c.T, exitOK)
	c.AwaitReady(c.Nodes...)
}

func TestAdviceNamesTheNodeThatANewClusterWaitsFor(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		seat    int
		environ []string
		runs    bool // The missing node runs, without the new credential.
	}{
		"it is down":                      {seat: 3},
		"the nodes refound by themselves": {seat: 1, environ: []string{"TICKETING_AFTER_LOSS=refound"}},
		"it lacks the credential":         {seat: 2, runs: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := rig.StartWithRoster(t, "1s")
			c.Env = append(c.Env, test.environ...)
			c.KillAll()
			c.Init("--after-loss", "--max-lease", "1s")
			missing := c.Nodes[test.seat-1]
			credential, running := missing.Env, c.Others(missing)
			if test.runs {
				missing.Env, running = nil, c.Nodes
			}
			c.StartEach(running...)

			want := "all nodes of a new cluster need the same TICKETING_BOOTSTRAP"
			for _, n := range running {
				rig.Eventually(t, "the log says "+want, func() bool {
					return strings.Contains(n.Process.Log.String(), want)
				})
				awaitAdvice(c, n, regexp.QuoteMeta(want))
				c.Run("status", "--admin", n.Admin).Said(t, "status", exitNegative, want)
				if log := n.Process.Log.String(); strings.Contains(log, "TICKETING_BOOTSTRAP away") {
					t.Errorf("seat %d advises against the new cluster", n.Seat)
				}
			}
			c.Control("status", "--timeout", "2s").Said(t, "cluster status", exitUnreachable, want)
			awaitSurvey(c, want)

			seat, _ := strconv.Atoi(awaitAdvice(c, running[0], `seat (\d) does not take part`)[1])
			restartWith(c, c.Nodes[seat-1], credential...)
			c.AwaitReady(c.Nodes...)
		})
	}
}

func TestAdviceOfANodeWithANewCredentialWhoseClusterStillRuns(t *testing.T) {
	t.Parallel()
	c := rig.StartWithRoster(t, "1s")
	mistaken := c.Others(c.Leader())[0]
	c.Init("--after-loss")
	restartWith(c, mistaken, mistaken.Env...)
	awaitAdvice(c, mistaken, "still runs: to return to it, start this node again without TICKETING_BOOTSTRAP")
	restartWith(c, mistaken)
	c.AwaitReady(c.Nodes...)
}

// The operator begins a new cluster on one node, and then refounds the old one instead, as the runbook describes.
func TestAdviceAfterTheLossOfAMajority(t *testing.T) {
	t.Parallel()
	c := rig.StartWithRoster(t, "1s")
	survivor, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.Kill(second)
	c.Kill(third)
	awaitAdvice(c, survivor, "reaches only 1 of the 3 seats")
	c.Start(second)
	awaitAdvice(c, survivor, `seat 3 \S+ could not be asked`)

	c.Init("--after-loss")
	survivor.Env, second.Env = nil, nil
	c.Start(third)
	awaitAdvice(c, survivor, `seat 3 \S+ waits for a new cluster`)
	restartWith(c, third)
	awaitAdvice(c, survivor, "can be refounded: run `ticketing cluster refound`")
	refound(c)
}

// A join credential of an earlier cluster was left in the configuration of a node.
func TestAdviceAboutAJoinCredentialThatIsInTheWay(t *testing.T) {
	t.Parallel()
	c := rig.StartWithRoster(t, "1s")
	third := c.Nodes[2]
	join := c.Control("replace", "--seat", "3", "--peer-addr", third.Peer).Expect(t, exitOK).Stdout
	c.KillAll()
	c.Init("--after-loss", "--max-lease", "1s")
	c.StartAll()
	for _, n := range c.Nodes {
		n.Process.Signal(syscall.SIGTERM) // It writes its roster before it ends.
	}
	for _, n := range c.Nodes {
		n.Process.Await()
	}
	third.Env = []string{"TICKETING_JOIN=" + strings.TrimSpace(join), "TICKETING_PEERS=" + c.Nodes[0].Peer}
	c.StartEach(c.Nodes...)
	awaitAdvice(c, c.Nodes[0], `seat 3 \S+ waits to join: remove its TICKETING_JOIN, and start it again`)
	restartWith(c, third)
	awaitSurvey(c, "yes: ")
	refound(c)
}

func TestAdviceAboutDifferentCredentials(t *testing.T) {
	t.Parallel()
	c := rig.NewCluster(t, 3)
	third := c.Nodes[2]
	c.Start(third)
	c.Init()
	c.StartEach(c.Others(third)...)
	awaitAdvice(c, c.Nodes[0], "seat 3 was given another credential.*the same TICKETING_BOOTSTRAP")
	restartWith(c, third, third.Env...)
	c.AwaitReady(c.Nodes...)
}

// Two nodes lose their disks, and start with the credential that the third remembers to be used.
func TestAdviceAboutACredentialThatCannotOpenTheCluster(t *testing.T) {
	t.Parallel()
	c := rig.StartWithRoster(t, "1s")
	c.KillAll()
	c.Wipe(c.Nodes[1:]...)
	c.StartEach(c.Nodes...)
	var flags []string
	for _, n := range c.Nodes {
		const advice = "(?:start again|make a new credential) with `ticketing cluster init(.*?)`"
		flags = strings.Fields(awaitAdvice(c, n, advice)[1])
	}
	c.KillAll()
	c.Init(flags...)
	c.StartEach(c.Nodes...)
	if awaitOpening(c) == 0 {
		t.Error("the new cluster does not wait for the old leases")
	}
}

// Each case makes the third node exit with the advice to replace it. The command is run as it is printed.
func TestAdviceToReplaceANode(t *testing.T) {
	t.Parallel()
	takeSeat := func(c *rig.Cluster, n *rig.Node) {
		spare := rig.NewNode(c.T, n.Seat)
		joinAsAdvised(c, spare, "ticketing cluster replace --seat 3 --peer-addr "+spare.Peer)
	}
	for says, cause := range map[string]func(c *rig.Cluster, n *rig.Node){
		"this node is retired": takeSeat,
		"seat 3 cannot be taken again": func(c *rig.Cluster, n *rig.Node) {
			c.Kill(n)
			takeSeat(c, n)
			c.Start(n)
		},
		"another process has already used this seat": func(c *rig.Cluster, n *rig.Node) {
			c.Wipe(n)
			c.Start(n)
		},
		"TICKETING_JOIN is refused": func(c *rig.Cluster, n *rig.Node) {
			c.Wipe(n)
			join := c.Control("replace", "--seat", "3", "--peer-addr", n.Peer).Expect(c.T, exitOK).Stdout
			c.Control("abort").Expect(c.T, exitOK)
			restartWith(c, n, "TICKETING_JOIN="+strings.TrimSpace(join), "TICKETING_PEERS="+c.Nodes[0].Peer)
		},
		"the state file of this node is gone": func(c *rig.Cluster, n *rig.Node) {
			loseDisk(c.T, n)
			awaitAdvice(c, n, "the state file cannot be written")
			n.Process.Signal(syscall.SIGTERM)
			n.Process.Await()
			n.Dir = c.T.TempDir()
		},
		"TICKETING_REJOIN=off": func(c *rig.Cluster, n *rig.Node) { restartWith(c, n, "TICKETING_REJOIN=off") },
		"the state file says that the other nodes reach this one at": func(c *rig.Cluster, n *rig.Node) {
			n.Peer = rig.FreeAddr(c.T)
			restartWith(c, n, "TICKETING_PEER_ADVERTISE="+n.Peer)
		},
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			c := rig.StartWithRoster(t, "1s")
			third := c.Nodes[2]
			cause(c, third)
			log := third.Process.Await().Stderr
			at := strings.LastIndex(log, says)
			if at < 0 {
				t.Fatalf("the node does not say %q", says)
			}
			joinAsAdvised(c, third, log[at:])
		})
	}
}

// joinAsAdvised runs the `ticketing cluster replace` that the advice names, and starts n with its credential.
func joinAsAdvised(c *rig.Cluster, n *rig.Node, advice string) {
	c.T.Helper()
	command := regexp.MustCompile(`cluster (replace(?: --[a-z-]+ [\d.:]+)*)`).FindStringSubmatch(advice)
	if command == nil {
		c.T.Fatalf("no command in %q", advice)
	}
	var join rig.Outcome
	rig.Eventually(c.T, "the replacement is prepared", func() bool {
		join = c.Control(strings.Fields(command[1])...)
		return !slices.Contains([]int{exitNegative, exitUnreachable}, join.Code) // A change is still under way.
	})
	n.Env = []string{
		"TICKETING_JOIN=" + strings.TrimSpace(join.Expect(c.T, exitOK).Stdout), "TICKETING_PEERS=" + c.Nodes[0].Peer,
	}
	c.Start(n)
	c.AwaitReady(n)
}

// loseDisk takes the folder away in which the state directory of a running node lies.
func loseDisk(t testing.TB, n *rig.Node) {
	t.Helper()
	if err := os.RemoveAll(n.Dir); err != nil {
		t.Fatal(err)
	}
}
