//go:build clusters

package chaos

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/raft"
)

// prepareReplacement prepares the replacement of a seat and returns its node, not started yet.
func (c *chaosCluster) prepareReplacement(seat int) *rig.Node {
	c.T.Helper()
	return c.prepareReplacementAt(rig.NewNode(c.T, seat))
}

// prepareReplacementAt prepares the replacement of its seat by next.
func (c *chaosCluster) prepareReplacementAt(next *rig.Node) *rig.Node {
	c.T.Helper()
	c.mayJoin(next, c.Control("replace", "--seat", fmt.Sprint(next.Seat), "--peer-addr", next.Peer).Expect(c.T, exitOK).Stdout)
	return next
}

// mayJoin gives a node a join credential, and tells it where to look for the cluster.
func (c *chaosCluster) mayJoin(n *rig.Node, credential string) {
	var peers []string
	for _, n := range c.Nodes {
		peers = append(peers, n.Peer)
	}
	n.Env = []string{"TICKETING_JOIN=" + strings.TrimSpace(credential), "TICKETING_PEERS=" + strings.Join(peers, ",")}
}

// A node that was only believed dead finds its seat taken when it comes to itself, also one that led.
func TestChaosPredecessorComesBack(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			c := startChaosCluster(t, 3, rig.Failover)
			l := c.load()
			l.progress()
			old := c.Leader()
			if role == "follower" {
				old = c.Others(old)[0]
			}
			c.loyalLoad(old)
			old.Freeze()
			c.Nodes = c.Others(old)
			c.Leader()
			next := c.prepareReplacement(old.Seat)
			c.Start(next)
			c.AwaitReady(next)
			old.Process.Signal(syscall.SIGCONT)
			old.Process.Await().Expect(t, exitConfig)
			l.progress()
			c.Nodes = append(c.Nodes, next)
			c.finish()
		})
	}
}

// A leader that lives is replaced like any other: it hands over, and ends when its seat is taken.
func TestChaosLeaderReplaced(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3)
	l := c.load()
	l.progress()
	old := c.Leader()
	c.loyalLoad(old).progress()
	next := c.prepareReplacement(old.Seat)
	c.Start(next)
	old.Process.Await().Expect(t, exitConfig)
	c.Nodes[old.Seat-1] = next
	c.AwaitReady(c.Nodes...)
	l.progress()
	c.finish()
}

// Of two replacements that are prepared at once one is, and the other is told why it is not. A joined node whose credential was
// taken from its environment is still a node after a reboot; nobody else has any use for the credential.
func TestChaosReplaceAndReboot(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3)
	l := c.load()
	old := c.Others(c.Leader())[0]
	c.Kill(old)
	candidates := []*rig.Node{rig.NewNode(t, old.Seat), rig.NewNode(t, old.Seat)}
	outcomes := make([]rig.Outcome, len(candidates))
	var both sync.WaitGroup
	for i, n := range candidates {
		both.Go(func() {
			outcomes[i] = c.Control("replace", "--seat", fmt.Sprint(old.Seat), "--peer-addr", n.Peer)
		})
	}
	both.Wait()
	won := slices.IndexFunc(outcomes, func(o rig.Outcome) bool { return o.Code == exitOK })
	if won < 0 {
		t.Fatalf("neither replacement was prepared: %v", outcomes)
	}
	outcomes[1-won].Said(t, "the other replacement", exitNegative, raft.ReasonUnderWay.Error())
	next := candidates[won]
	c.mayJoin(next, outcomes[won].Stdout)
	environ := next.Env
	c.Nodes[old.Seat-1] = next
	c.Start(next)
	c.AwaitReady(next)
	l.progress()

	// Another process with the same credential, while the first one has its NodeId.
	second := rig.NewNode(t, old.Seat)
	second.Env = environ
	c.Start(second).Await().Expect(t, exitConfig)

	next.Env = nil // rebooted without the credential
	c.Kill(next)
	c.Start(next)
	c.AwaitReady(next)

	// The retired process, and a second use of the credential at its own address, end with 78.
	c.Start(old).Await().Said(t, "the retired process", exitConfig, raft.ReasonSeatTaken.Error())
	thief := rig.NewNode(t, old.Seat)
	thief.Peer = next.Peer
	thief.Env = environ
	c.Kill(next)
	if o := c.Start(thief).Await().Expect(t, exitConfig); !strings.Contains(o.Stderr, "TICKETING_JOIN is refused") {
		t.Errorf("stderr %q", o.Stderr)
	}
	c.Start(next)
	l.progress()
	c.finish()
}

// A second process on the same state directory, and a second use of a bootstrap credential, are refused.
func TestChaosSecondUse(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3)
	l := c.load()
	n := c.Nodes[0]
	twin := &rig.Node{Seat: 1, Client: rig.FreeAddr(t), Peer: rig.FreeAddr(t), Admin: rig.FreeAddr(t), Dir: n.Dir, Env: n.Env}
	o := c.Start(twin).Await().Expect(t, exitConfig)
	if !strings.Contains(o.Stderr, "another process uses the directory") {
		t.Errorf("stderr %q", o.Stderr)
	}
	// The disk of seat 1 was lost, and it is started with the credential of the bootstrap once more.
	c.Kill(n)
	again := &rig.Node{Seat: 1, Client: n.Client, Peer: n.Peer, Admin: n.Admin, Dir: t.TempDir(), Env: n.Env}
	o = c.Start(again).Await().Expect(t, exitConfig)
	if !strings.Contains(o.Stderr, "ticketing cluster replace") {
		t.Errorf("stderr %q", o.Stderr)
	}
	l.progress()
	c.Start(n)
	c.finish()
}
