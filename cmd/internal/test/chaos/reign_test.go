//go:build clusters

package chaos

import (
	"syscall"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/cmd/ticketing/fault"
	"ticketing.internal/raft"
)

// A new leader may not know yet that an entry in its log was committed, and its client told so, in the reign before. It serves nobody
// before it knows: T for a lock that was given back would be untrue.
func TestChaosLeaderBeforeItsNoop(t *testing.T) {
	parallelChaos(t)
	c := startGatedCluster(t, 3, nil, rig.Failover)
	l, leader := c.load(), c.Leader()
	heir, third := c.Others(leader)[0], c.Others(leader)[1]
	l.progress()
	conn, err := dialFrames(nil, leader.Client, c.history.now)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	a := newAuditor(c.history, "reign", rig.Patience)
	for range 2 {
		a.mustRound(t, conn, moveAcquire)
		a.mustRound(t, conn, moveRelease)
	}
	a.mustRound(t, conn, moveAcquire)

	// The leader and its heir alone record what comes now, and the heir is not told that both have.
	told := uint64(0)
	leaderID, heirID, thirdID := firstID(leader), firstID(heir), firstID(third)
	c.gates.set(func(l *letter) bool {
		m := l.message
		if m.Kind == raft.MsgAppendEntries && l.to == heirID {
			if told == 0 {
				told = m.Commit
			}
			m.Commit, l.edited = min(m.Commit, told), true
		}
		return l.to != thirdID || m.Kind != raft.MsgAppendEntries || len(m.Entries) == 0
	})
	l.progress()
	a.mustRound(t, conn, moveRelease)
	for i := range a.ledgers {
		if a.ledgers[i].grant != nil {
			t.Fatalf("%s was not given back", a.ledgers[i].key)
		}
	}

	// Then nobody hears of the leader any more, and the heir is elected, and hears of nobody that has its Noop.
	c.gates.set(func(l *letter) bool {
		m := l.message
		vote := l.asksForVote()
		return l.from != leaderID && l.to != leaderID && !(m.Kind == raft.MsgAppendEntriesReply && l.to == heirID) && !(vote && l.to == heirID)
	})
	leads := func() bool {
		v, ok := c.View(heir)
		if ok && v.Role == "leader" && v.Ready {
			t.Fatal("the heir serves before its Noop is committed")
		}
		return ok && v.Role == "leader"
	}
	rig.Eventually(t, "the heir to lead", leads)
	for until := c.history.now() + time.Second; c.history.now() < until; fault.Pause(20 * time.Millisecond) {
		leads()
		early, err := dialFrames(nil, heir.Client, c.history.now)
		if err != nil {
			continue // it does not serve
		}
		a.round(early, func(*ledger) move { return moveAcquire })
		early.Close()
	}
	c.gates.set(nil)
	l.progress()
	c.audit(a)
	c.finish()
}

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
	parallelChaos(t)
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
