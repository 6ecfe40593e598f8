//go:build clusters

package chaos

import (
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// mustRound makes the same move with each key and expects that it succeeds.
func (a *auditor) mustRound(t *testing.T, conn *frameConn, m move) {
	t.Helper()
	elsewhere, err := a.round(conn, func(*ledger) move { return m })
	if elsewhere || err != nil {
		t.Fatalf("a leader that serves does not answer: %v", err)
	}
}

// A leader that stood still does not know of the locks that others granted meanwhile, and must not deny them.
func TestChaosUnknownToken(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3, rig.Failover)
	leader := c.Leader()
	var old []*frameConn
	for range 8 {
		conn, err := dialFrames(nil, leader.Client, c.history.now)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		old = append(old, conn)
	}
	leader.Freeze()
	all := c.Nodes
	c.Nodes = c.Others(leader)
	present, err := dialFrames(nil, c.Leader().Client, c.history.now)
	if err != nil {
		t.Fatal(err)
	}
	defer present.Close()
	var auditors []*auditor
	var late [][]*asked
	for _, conn := range old {
		a := newAuditor(c.history, "unknown", rig.Patience)
		a.mustRound(t, present, moveAcquire)
		var list []*asked
		for i := range a.ledgers {
			list = append(list, a.requests(&a.ledgers[i], moveRelease)...)
		}
		if err := conn.send(list); err != nil {
			t.Fatal(err)
		}
		auditors, late = append(auditors, a), append(late, list)
	}
	leader.Process.Signal(syscall.SIGCONT)
	for n, a := range auditors {
		if err := old[n].await(late[n], rig.Patience); err != nil {
			t.Fatal(err)
		}
		for i := range a.ledgers {
			a.note(&a.ledgers[i], late[n][i:i+1])
		}
	}
	c.Nodes = all
	c.AwaitReady(c.Nodes...)
	for _, a := range auditors {
		c.audit(a)
	}
	c.finish()
}
