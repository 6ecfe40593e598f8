//go:build clusters

package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/cmd/ticketing/fault"
	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

func TestChaosLeaderKilled(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3, rig.Failover)
	l := c.load()
	for range 3 {
		l.progress()
		leader := c.Leader()
		c.Kill(leader)
		l.progress()
		c.Start(leader)
		c.AwaitReady(leader)
	}
	c.finish()
}

// A leader that stood still through an election, for itself no time at all, is the leader no more when it goes on,
// and says nothing untrue.
func TestChaosLeaderStopped(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3, rig.Failover)
	leader := c.Leader()
	l, loyal := c.load(), c.loyalLoad(leader)
	l.progress()
	loyal.progress()
	leader.Freeze()
	c.AwaitSuccessor(leader)
	l.progress()
	leader.Process.Signal(syscall.SIGCONT)
	c.AwaitReady(leader)
	l.progress()
	c.finish()
}

// uncommitted lets the entries of some keys reach the followers, and hides that from the leader. The leader still hears
// from them, so it stays in office for as long as it needs to propose.
type uncommitted struct {
	unseen      []string    // the keys that no entry has named yet
	after, last uint64      // the entries lie behind the first index, and up to the second
	stored      atomic.Bool // a follower has all of them
}

// pass is a rule.
func (u *uncommitted) pass(l *letter) bool {
	m := l.message
	for _, e := range m.Entries {
		named := func(key string) bool { return bytes.Contains(e.Data, []byte(key)) }
		if e.Index > u.after && slices.ContainsFunc(u.unseen, named) {
			u.unseen, u.last = slices.DeleteFunc(u.unseen, named), max(u.last, e.Index)
		}
	}
	if m.Kind == raft.MsgAppendEntriesReply && !m.Reject && m.Index > u.after {
		if len(u.unseen) == 0 && m.Index >= u.last {
			u.stored.Store(true)
		}
		m.Index, l.edited = u.after, true
	}
	return onlySeat1Leads(l)
}

// What a leader had proposed before it stood still is committed by the next one. When it goes on it learns so, and tells its clients:
// a lock whose lease is over by then, which becomes no Ticket, and a release that took effect.
func TestChaosLateReplies(t *testing.T) {
	t.Parallel()
	c := startGatedCluster(t, 3, onlySeat1Leads, rig.Failover)
	h, leader := c.history, c.Leader()
	conn, err := dialFrames(nil, leader.Client, h.now)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	broker, err := client.New(client.Config{Addrs: []string{leader.Client}})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	if err := broker.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	ask := func(key string, lease time.Duration) *asked {
		return &asked{request: wire.Request{Op: wire.OpAcquire, Owner: uint64(len(key)), Key: []byte(key), Lease: uint32(lease.Milliseconds())}}
	}
	kept := ask("kept", time.Minute)
	if err := conn.exchange([]*asked{kept}, rig.Patience); err != nil || kept.word() != wire.OpGranted {
		t.Fatalf("%v, %v", kept.word(), err)
	}

	keys := []string{"late-grant", "late-ticket", "kept"}
	proposals := &uncommitted{unseen: slices.Clone(keys)}
	rig.Eventually(t, "the status of the leader", func() bool {
		v, ok := c.View(leader)
		proposals.after = v.AppliedIndex
		return ok
	})
	c.gates.set(proposals.pass)
	late, released := ask("late-grant", time.Second), &asked{request: kept.request}
	released.request.Op, released.request.Token = wire.OpRelease, kept.reply.Token
	list := []*asked{late, released}
	if err := conn.send(list); err != nil {
		t.Fatal(err)
	}
	replies, ticket := make(chan error, 1), make(chan error, 1)
	go func() { replies <- conn.await(list, rig.Patience) }()
	go func() {
		_, err := broker.Acquire(t.Context(), "late-ticket", 0, time.Second)
		ticket <- err
	}()
	rig.Eventually(t, "a follower to have the proposals", proposals.stored.Load)
	leader.Freeze()
	c.gates.set(nil)

	// The locks were granted: they are free when their lease is over, and not before.
	c.Nodes = c.Others(leader)
	addrs := strings.Join(c.ClientAddrs(), ",")
	for _, key := range keys {
		rig.Run(t, nil, "acquire", "--addr", addrs, "--wait", "10s", key).Expect(t, exitOK)
		if h.now() < late.sent+time.Second {
			t.Errorf("%s: the lease was over early, or the lock was never granted: then this says nothing", key)
		}
	}
	leader.Process.Signal(syscall.SIGCONT)
	if err := <-replies; err != nil {
		t.Fatal(err)
	}
	waited := time.Duration(late.reply.Millis) * time.Millisecond
	if late.word() != wire.OpGranted || late.received < late.sent+waited+time.Second {
		t.Errorf("the grant: %v at %v, asked for at %v, proposed %v later", late.word(), late.received, late.sent, waited)
	}
	if released.word() != wire.OpReleased {
		t.Errorf("the release: %v", released.word())
	}
	if err := <-ticket; !errors.Is(err, client.ErrIndeterminate) || !strings.Contains(err.Error(), "too late") {
		t.Errorf("a grant that came after its deadline was not reported as late: %v", err)
	}
}

func TestChaosFollowerKilled(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3)
	l := c.load()
	follower := c.Others(c.Leader())[0]
	l.progress()
	c.Kill(follower)
	l.progress()
	c.Start(follower)
	c.AwaitReady(follower)
	l.progress()
	c.finish()
}

func TestChaosRollingReboot(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3)
	l := c.load()
	for _, n := range c.Nodes {
		l.progress()
		rig.Eventually(t, fmt.Sprintf("seat %d to be allowed to stop", n.Seat), func() bool {
			return c.Control("can-stop", "--seat", fmt.Sprint(n.Seat)).Code == exitOK
		})
		n.Process.Signal(syscall.SIGTERM)
		n.Process.Await().Expect(t, exitOK)
		l.progress()
		c.Start(n)
		c.AwaitReady(n)
	}
	c.finish()
}

// Without a majority nothing is granted, never again, and the nodes say so.
func TestChaosMajorityLost(t *testing.T) {
	t.Parallel()
	c := startChaosCluster(t, 3)
	h, leader := c.history, c.Leader()
	l := c.load()
	loyal := c.loyalLoad(leader)
	l.progress()
	loyal.progress()
	conn, err := dialFrames(nil, leader.Client, h.now)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	acquire := func(owner uint64, wait time.Duration) *asked {
		return &asked{request: wire.Request{
			Op: wire.OpAcquire, Owner: owner, Key: []byte("held"), Wait: uint32(wait.Milliseconds()), Lease: uint32(auditLease.Milliseconds()),
		}}
	}
	held, queued, late := acquire(1, 0), acquire(2, time.Hour), acquire(3, 0)
	if err := conn.exchange([]*asked{held}, rig.Patience); err != nil || held.word() != wire.OpGranted {
		t.Fatalf("%v, %v", held.word(), err)
	}
	h.add(held.op("holder", h.now()))
	if err := conn.send([]*asked{queued}); err != nil {
		t.Fatal(err)
	}
	followers := c.Others(leader)
	for _, n := range followers {
		c.Kill(n)
	}
	lost := h.now()
	rig.Eventually(t, "the leader to step down", func() bool {
		v, ok := c.View(leader)
		return ok && !v.Ready && v.Role != "leader"
	})
	release := &asked{request: wire.Request{Op: wire.OpRelease, Owner: 1, Token: held.reply.Token, Key: []byte("held")}}
	if err := conn.await([]*asked{queued}, rig.Patience); err != nil {
		t.Fatal(err)
	}
	if err := conn.exchange([]*asked{late, release}, rig.Patience); err != nil {
		t.Fatal(err)
	}
	for _, q := range []*asked{late, release} {
		if q.word() != wire.OpBusy || wire.Busy(q.reply.Code) != wire.BusyNoLeader {
			t.Errorf("%v without a majority: %v %v", q.request.Op, q.word(), wire.Busy(q.reply.Code))
		}
	}
	if code := wire.Busy(queued.reply.Code); queued.word() != wire.OpBusy || code != wire.BusyNotLeader && code != wire.BusyNoLeader {
		t.Errorf("who waited in the queue: %v %v", queued.word(), code)
	}
	leader.Process.AwaitLog("the majority is out of reach: this node stops leading")
	for _, n := range followers {
		c.Start(n) // they ask to be replaced, which nobody can grant
	}
	for _, n := range followers {
		n.Process.AwaitLog("not admitted yet")
	}
	c.expectOver(lost)
}

// expectOver verifies of a domain that has lost its majority that nothing was granted since, that no process serves, and that each of
// them runs on and says why.
func (c *chaosCluster) expectOver(lost time.Duration) {
	c.T.Helper()
	for _, n := range c.Nodes {
		if v, ok := c.View(n); !ok || v.Ready || v.WhyNotReady == "" {
			c.T.Errorf("seat %d: ready %v, %q", n.Seat, v.Ready, v.WhyNotReady)
		}
	}
	c.ExpectAlive(c.Nodes...)
	rig.Run(c.T, nil, "acquire", "--addr", strings.Join(c.ClientAddrs(), ","), "--wait", "1s", "after").Expect(c.T, exitUnreachable)
	c.history.expectNone(c.T, "all", lost, c.history.now())
	c.history.expectNone(c.T, "loyal", lost, c.history.now())
	for _, l := range c.loads {
		l.stop()
	}
	c.history.check(c.T, c.token, c.history.largest()) // how many tokens were taken nobody can tell any more
}

// All processes end, and are started with the environment of before while the credential is still valid: the domain is over, also
// when the credential is over.
func TestChaosAllRestarted(t *testing.T) {
	t.Parallel()
	c := newChaosCluster(t, 3)
	const valid = 15 * time.Second // The cluster must start and be killed in this time, also on a busy machine.
	end := time.Now().Add(valid)
	c.Init("--valid", valid.String())
	c.startAll()
	l := c.load()
	l.progress()
	c.KillAll()
	lost := c.history.now()
	c.StartEach(c.Nodes...)
	if time.Now().After(end) {
		t.Fatal("the credential has ended before the processes were started again: then this says nothing")
	}
	fault.Pause(time.Until(end) + time.Second)
	for _, n := range c.Nodes {
		if v, ok := c.View(n); !ok || v.Role != "joining" {
			t.Errorf("seat %d: role %q", n.Seat, v.Role)
		}
	}
	c.expectOver(lost)
}
