package raft

import (
	"errors"
	"fmt"
	"testing"
)

// stopTicks is a seat's turn in ticks of the tests.
const stopTicks = uint64(stopTurn / (10 * 1_000_000))

// ends ends the process of a seat's voter. Its connections end with it.
func (c *testCluster) ends(seat Seat) Member {
	l := c.leader()
	gone := l.registry.Voter(seat).Member
	c.proc(gone).down = true
	l.ReportConnectionLoss(gone)
	return gone
}

// returns starts a process that rejoins in the place of gone, and waits until it is the seat's voter.
func (c *testCluster) returns(seat Seat, gone Member) Member {
	c.t.Helper()
	back := Member{Incarnation: Incarnation{byte(gone.NodeID), 9}}
	c.until(1200, "admission", func() bool {
		p, err := c.leader().ProposeControl(&Control{
			Kind: ControlRejoin, Seat: seat, Newcomer: back, PeerAddr: fmt.Sprintf("n%d:5325", seat), Marker: []Member{gone},
		}, c.wall)
		c.drain(c.leader())
		back = p.Outcome.Member
		if back.IsZero() {
			back = Member{Incarnation: Incarnation{byte(gone.NodeID), 9}}
		}
		return err == nil && p.Index == 0
	})
	c.start(back, nil)
	c.until(300, "the seat's return", c.settled(seat, back))
	c.tick(30)
	return back
}

// expectStop asks whether the node of a seat may stop, and compares the answer.
func expectStop(t *testing.T, l *process, seat Seat, who StopAsker, want error, when string) {
	t.Helper()
	if err := l.MayStop(seat, who); !errors.Is(err, want) {
		t.Errorf("%s: seat %d: %v; want %v", when, seat, err, want)
	}
}

func TestStopOneSeatAtATime(t *testing.T) {
	for _, voters := range []int{3, 5} {
		c, l := serving(t, voters)
		expectStop(t, l, 3, StopQuestion, nil, "a question")
		expectStop(t, l, 2, StopProcess, nil, "a question took no turn")
		expectStop(t, l, 3, StopProcess, StopRefusal{Turn: 2}, "while it is the turn of seat 2")
		expectStop(t, l, 3, StopQuestion, StopRefusal{Turn: 2}, "while it is the turn of seat 2")
		expectStop(t, l, 2, StopProcess, nil, "once more")
		gone := c.ends(2)
		c.tick(300)
		expectStop(t, l, 3, StopProcess, StopRefusal{Turn: 2}, "while seat 2 is away")
		// It returns at once, and as often as it was allowed to stop: that is no loop.
		for range 3 {
			gone = c.returns(2, gone)
			expectStop(t, l, 3, StopQuestion, nil, "after the return")
			expectStop(t, l, 2, StopProcess, nil, "after the return")
			c.ends(2)
			c.tick(60)
		}
		c.returns(2, gone)
		if p, ok := l.paces[2]; ok {
			t.Errorf("a planned return is counted as one of a loop: %+v", p)
		}
		expectStop(t, l, 3, StopProcess, nil, "after the return")
	}
}

func TestStopTurnEnds(t *testing.T) {
	c, l := serving(t, 3)
	expectStop(t, l, 2, StopOperator, nil, "at first")
	c.tick(int(stopTicks) - 1)
	expectStop(t, l, 3, StopQuestion, StopRefusal{Turn: 2}, "at the end of the turn")
	expectStop(t, l, 2, StopOperator, nil, "nobody waits: prolonged")
	c.tick(int(stopTicks) - 1)
	expectStop(t, l, 3, StopOperator, StopRefusal{Turn: 2}, "the prolonged turn")
	expectStop(t, l, 2, StopOperator, nil, "still its turn, which is not prolonged: seat 3 waits")
	c.tick(1)
	expectStop(t, l, 2, StopOperator, StopRefusal{Waits: 3}, "the turn is over, and seat 3 waits")
	expectStop(t, l, 3, StopOperator, nil, "who has waited")
	expectStop(t, l, 2, StopProcess, StopRefusal{Turn: 3}, "the other's turn")
	c.tick(int(stopTicks))
	expectStop(t, l, 2, StopProcess, nil, "both turns are over")
	c.tick(int(stopTicks) - 1)
	expectStop(t, l, 3, StopProcess, StopRefusal{Turn: 2}, "at the end of the turn")
	expectStop(t, l, 2, StopProcess, nil, "a node that is about to end always prolongs its turn")
	c.tick(1)
	expectStop(t, l, 3, StopProcess, StopRefusal{Turn: 2}, "the prolonged turn")
}

func TestStopWaitsForWhoMayReturn(t *testing.T) {
	c, l := serving(t, 5)
	gone := c.ends(5)
	expectStop(t, l, 4, StopProcess, StopRefusal{Silent: gone}, "right after a crash")
	expectStop(t, l, 5, StopProcess, nil, "the one that is away itself")
	c.tick(int(stopTicks) - 1)
	expectStop(t, l, 4, StopProcess, StopRefusal{Turn: 5}, "during its turn")
	c.tick(1)
	expectStop(t, l, 4, StopProcess, nil, "after 2 min nobody waits for it, and three of five stay")
	next := c.ends(4)
	c.tick(int(stopTicks))
	if err := l.MayStop(3, StopProcess); !errors.Is(err, StopRefusal{Missing: gone}) && !errors.Is(err, StopRefusal{Missing: next}) {
		t.Errorf("with two of five away for long: %v", err)
	}
	expectStop(t, l, 4, StopProcess, nil, "one that is away anyway")
}

// A leader of a new reign knows of no turn. It hears nobody at first, and who has ended never.
func TestStopUnderANewLeader(t *testing.T) {
	c, l := serving(t, 5)
	expectStop(t, l, 2, StopProcess, nil, "at first")
	gone := c.ends(2)
	c.drop = func(m *Message) bool { return m.Kind == MsgAppendEntriesReply && m.To == testMember(3) }
	if err := l.TransferLeadership(testMember(3)); err != nil {
		t.Fatal(err)
	}
	c.drain(l)
	next := c.procs[2]
	c.until(100, "another leader", func() bool { return next.role == RoleLeader })
	expectStop(t, l, 4, StopProcess, ErrNotLeader, "asked of the one before")
	if err := next.MayStop(2, StopProcess); err == nil {
		t.Error("a leader that has heard nobody says yes")
	}
	c.drop = nil
	c.tick(30)
	expectStop(t, next, 4, StopProcess, StopRefusal{Silent: gone}, "who has ended before")
}

func TestStopDuringAReplacement(t *testing.T) {
	c, l := serving(t, 3)
	c.control(&Control{Kind: ControlPrepare, Seat: 2, PeerAddr: "n4:5325", ExpiresMillis: c.wall + 60_000})
	expectStop(t, l, 3, StopQuestion, nil, "only prepared")
	c.drop = isolate(testMember(4))
	c.start(testMember(4), nil)
	c.control(&Control{Kind: ControlAdmit, Seat: 2, Newcomer: testMember(4), Credential: CredentialID{'j'}, PeerAddr: "n4:5325", ClientAddr: "n4:5225"})
	expectStop(t, l, 3, StopQuestion, StopRefusal{Reason: ReasonUnderWay}, "while a newcomer catches up")

	// The final entry is kept from being appended, so that the joint configuration stays.
	c.drop = func(m *Message) bool { return m.Kind == MsgAppendEntriesReply && l.confs.current().conf.Joint() }
	c.until(100, "joint", func() bool { return l.confs.current().conf.Joint() })
	expectStop(t, l, 3, StopQuestion, StopRefusal{Reason: ReasonUnderWay}, "while the joint entry is not applied")
	l.reign.control = l.applied
	expectStop(t, l, 3, StopQuestion, nil, "both majorities stay")
	expectStop(t, l, 2, StopQuestion, StopRefusal{Reason: ReasonUnderWay}, "the seat that is replaced")
	l.ReportConnectionLoss(testMember(4))
	expectStop(t, l, 3, StopQuestion, StopRefusal{Missing: testMember(4)}, "no majority of the new half stays")
}

func TestStopOfAnUnknownSeat(t *testing.T) {
	_, l := serving(t, 3)
	expectStop(t, l, 4, StopProcess, ReasonUnknownSeat, "of three")
}

// A leader that was told to stop hands over to somebody who stays.
func TestSuccessor(t *testing.T) {
	c, l := serving(t, 3)
	expectStop(t, l, 2, StopProcess, nil, "told to stop")
	if m := l.Successor(); m != testMember(3) {
		t.Errorf("seat 2 stops: %v", m)
	}
	expectStop(t, l, 3, StopProcess, StopRefusal{Turn: 2}, "told to stop")
	if m := l.Successor(); !m.IsZero() {
		t.Errorf("all stop: %v", m)
	}
	c.tick(501)
	if m := l.Successor(); m.IsZero() {
		t.Error("nobody has asked for 5 s: there is no successor")
	}
}

// The next leader knows of an operator's turn from the node itself. It ends there too, however often the operator asks while another node waits.
func TestStopTurnOfAnEarlierLeader(t *testing.T) {
	c, l := serving(t, 3)
	expectStop(t, l, 2, StopOperator, nil, "at first")
	c.proc(testMember(2)).NoteTurn()
	c.tick(30)
	if err := l.TransferLeadership(testMember(3)); err != nil {
		t.Fatal(err)
	}
	c.drain(l)
	c.until(100, "another leader", func() bool { return c.leader().self == testMember(3) })
	c.tick(30)
	l = c.leader()
	expectStop(t, l, 1, StopProcess, StopRefusal{Turn: 2}, "under the next leader")
	for waited := uint64(0); l.MayStop(1, StopProcess) != nil; waited += 100 {
		if waited > stopTicks+100 {
			t.Fatal("the turn is prolonged for ever")
		}
		if l.MayStop(2, StopOperator) == nil {
			c.proc(testMember(2)).NoteTurn()
		}
		c.tick(100)
	}
}

// A voter that answers heartbeats, but needs a snapshot, cannot record anything. So it does not count as staying:
// neither while the snapshot is on its way, nor between two attempts.
func TestVoterThatWaitsForASnapshotDoesNotStay(t *testing.T) {
	c, l, f := behind(t)
	c.drop = func(m *Message) bool { return m.Kind == MsgInstallSnapshot }
	c.until(50, "a snapshot is on its way", func() bool { return l.reign.outgoing.to != nil })
	for count(l, EventSnapshotStarted) < 2 {
		if err := l.MayStop(2, StopQuestion); err != (StopRefusal{Missing: f.self}) {
			t.Fatalf("at tick %d seat 2 is answered %v", l.now, err)
		}
		c.tick(1)
	}
	c.drop = nil
	c.until(200, "seat 2 may stop", func() bool { return l.MayStop(2, StopQuestion) == nil })
}
