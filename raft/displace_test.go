package raft

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// rejoinOf is the request of a process whose state directory had these members.
func rejoinOf(seat Seat, life byte, marker ...Member) *Control {
	return &Control{
		Kind: ControlRejoin, Seat: seat, Newcomer: Member{Incarnation: Incarnation{life}},
		PeerAddr: fmt.Sprintf("n%d:5325", seat), Marker: marker,
	}
}

func (c *testCluster) prepareOf(seat Seat) *Control {
	addr := fmt.Sprintf("n%d:5325", seat)
	return &Control{Kind: ControlPrepare, Seat: seat, PeerAddr: addr, ExpiresMillis: c.wall + 900_000}
}

// insist repeats a request every second, and returns how long it took until the leader appended it.
func (c *testCluster) insist(request *Control) time.Duration {
	c.t.Helper()
	for waited := time.Duration(0); waited < 5*time.Minute; waited += time.Second {
		l := c.leader()
		_, err := l.ProposeControl(request, c.wall)
		c.drain(l)
		if err == nil {
			c.tick(5)
			return waited
		}
		c.tick(100)
	}
	c.t.Fatalf("%+v is never appended", request)
	return 0
}

// withSilentLearner returns five voters, of which seats 2 and 3 are down. Seat 2 has a learner that never answers.
func withSilentLearner(t *testing.T) (c *testCluster, l *process, learner Member) {
	c, l = serving(t, 5)
	c.procs[1].down, c.procs[2].down = true, true
	c.tick(600)
	return c, l, c.control(rejoinOf(2, 70, testMember(2))).Member
}

func TestSilentLearnerIsDisplaced(t *testing.T) {
	for name, test := range map[string]struct {
		request func(*testCluster) *Control
		after   time.Duration
	}{
		"by a rejoin":      {func(*testCluster) *Control { return rejoinOf(3, 80, testMember(3)) }, displaceAfter},
		"by an empty node": {func(c *testCluster) *Control { return c.prepareOf(3) }, displaceAfter},
		"by its own machine with an empty disk": {
			func(c *testCluster) *Control { return c.prepareOf(2) }, displaceAfter,
		},
		"by the node that it is a copy of": {
			func(*testCluster) *Control { return rejoinOf(2, 80, testMember(2)) }, minRejoinPause,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, l, learner := withSilentLearner(t)
			took := c.insist(test.request(c))
			if took < test.after || took > test.after+2*time.Second || !l.registry.IsRetired(learner.NodeID) {
				t.Errorf("it took %v, want %v; under way is %+v", took, test.after, l.registry.Replacement)
			}
		})
	}
}

func TestLearnerIsNotDisplaced(t *testing.T) {
	stays := func(t *testing.T, c *testCluster, learner Member, request *Control) {
		t.Helper()
		for range 20 {
			if _, err := c.leader().ProposeControl(request, c.wall); !errors.Is(err, ReasonUnderWay) {
				t.Fatalf("the answer is %v", err)
			}
			c.tick(100)
		}
		if c.leader().registry.Member(learner) == nil {
			t.Error("the learner is given up")
		}
	}
	t.Run("while it answers", func(t *testing.T) {
		c, _, learner := withSilentLearner(t)
		c.drop = func(m *Message) bool { return m.Kind == MsgInstallSnapshot }
		c.start(learner, nil)
		stays(t, c, learner, rejoinOf(3, 80, testMember(3)))
	})
	t.Run("for the replacement of a voter that is alive", func(t *testing.T) {
		c, _, learner := withSilentLearner(t)
		stays(t, c, learner, c.prepareOf(4))
	})
}

// The displaced machine comes back with an empty disk, and asks before the node that has waited does.
func TestDisplacedLearnerDoesNotOvertake(t *testing.T) {
	c, l, _ := withSilentLearner(t)
	c.tick(600)
	waiting := rejoinOf(3, 80, testMember(3))
	request(c, l, waiting, func() bool { return true })
	c.until(20, "the learner is given up", func() bool { return l.registry.Replacement == nil })
	if _, err := l.ProposeControl(c.prepareOf(2), c.wall); !errors.Is(err, ErrControlBusy) {
		t.Errorf("the answer is %v", err)
	}
	if took := c.insist(waiting); took != 0 {
		t.Errorf("the node that has waited waits %v more", took)
	}
}

func TestSilentLearnerBacksOff(t *testing.T) {
	c, l, learner := withSilentLearner(t)
	marker := []Member{testMember(2)}
	for i, want := range []time.Duration{10, 20, 40, 60, 60} {
		c.until(6100, "the learner is given up", func() bool { return l.registry.Replacement == nil })
		marker = append(marker, learner)
		if took := c.insist(rejoinOf(2, byte(71+i), marker...)); took != want*time.Second {
			t.Fatalf("attempt %d waits for %v, want %d s", i+2, took, want)
		}
		learner = l.registry.Replacement.Newcomer
	}
	c.start(learner, nil)
	c.until(400, "the seat's return", c.settled(2, learner))
	if _, ok := l.backOffs[2]; ok {
		t.Error("the back-off outlives a return")
	}
}

// A directory that has never had the seat hears so at once, and can then take it as an empty node does.
func TestRejoinWithoutAPastDoesNotWaitForAReplacement(t *testing.T) {
	c, l, _ := withSilentLearner(t)
	stranger := rejoinOf(3, 80, Member{Incarnation: Incarnation{79}})
	if _, err := l.ProposeControl(stranger, c.wall); !errors.Is(err, ReasonSeatTaken) {
		t.Errorf("the answer is %v", err)
	}
}
