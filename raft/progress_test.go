package raft

import "testing"

// pipelining returns a leader whose member 2 is in stateReplicate and acknowledges nothing from now on.
func pipelining(t *testing.T, options ...func(*Config)) (*testCluster, *process) {
	t.Helper()
	c, l := serving(t, 3, options...)
	if l.peer(testMember(2)).state != stateReplicate {
		t.Fatal("member 2 is not fed ahead")
	}
	c.drop = isolate(testMember(2))
	return c, l
}

func sentTo(c *testCluster, m Member, entries bool) int {
	total := 0
	for i := range c.queue {
		if c.queue[i].To == m && c.queue[i].Kind == MsgAppendEntries && (len(c.queue[i].Entries) > 0) == entries {
			total++
		}
	}
	return total
}

func TestEntriesAreSentAheadOfTheirAcknowledgement(t *testing.T) {
	c, l := pipelining(t)
	for range 10 {
		c.propose(l, "x")
	}
	if got := sentTo(c, testMember(2), true); got != 10 {
		t.Errorf("%d messages on their way, expected 10", got)
	}
}

func TestBatchIsWhatIsQueued(t *testing.T) {
	c, l := pipelining(t)
	for range 500 {
		if err := l.Propose([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	c.drain(l)
	if got := sentTo(c, testMember(2), true); got != 1 {
		t.Errorf("500 proposals of one batch took %d messages", got)
	}
}

func TestWindowBoundsWhatIsOnItsWay(t *testing.T) {
	for name, test := range map[string]struct{ entries, bytes, want int }{
		"messages": {1, 100, windowMessages},
		"bytes":    {1, MaxEntryBytes, burstBytes/(MaxEntryBytes+entryOverhead) + 1},
	} {
		c, l := pipelining(t, func(cfg *Config) { cfg.LogBytes = 32 << 20 })
		for range 2 * test.want {
			for range test.entries {
				if err := l.Propose(make([]byte, test.bytes)); err != nil {
					t.Fatal(err)
				}
			}
			c.drain(l)
		}
		if got := sentTo(c, testMember(2), true); got != test.want {
			t.Errorf("%s: %d messages on their way, allowed are %d", name, got, test.want)
		}
		// A full window does not stop heartbeats, and what was lost is found by them.
		c.queue = nil
		c.tick(10)
		c.drop = nil
		c.until(60, "member 2 is up to date", func() bool { return c.converged() })
	}
}

// A member that is far behind gets a little for each answer, and yet more and more is on its way: a long path is filled.
func TestWhoIsBehindIsFedAsItAnswers(t *testing.T) {
	c, l := pipelining(t, func(cfg *Config) { cfg.LogBytes = 32 << 20 })
	for range 8 << 10 {
		c.propose(l, string(make([]byte, 1<<10)))
	}
	p := l.peer(testMember(2))
	for answer := range windowMessages {
		before, upTo := l.log.position(p.next-1), p.sent[0]
		if answer == 0 {
			upTo = p.next - 1
		}
		l.acknowledge(2, upTo)
		if sent := l.log.position(p.next-1) - before; sent > uint64(burstBytes+l.cfg.MessageBytes) {
			t.Fatalf("%d bytes for one answer", sent)
		}
	}
	if len(p.sent) != windowMessages {
		t.Errorf("%d messages on their way, of %d", len(p.sent), windowMessages)
	}
}

func TestLostMessageIsSentAgain(t *testing.T) {
	c, l := serving(t, 3)
	lost := 0
	c.drop = func(m *Message) bool {
		if m.To == testMember(2) && len(m.Entries) > 0 && lost < 3 {
			lost++
			return true
		}
		return false
	}
	for range 10 {
		c.propose(l, "x")
		c.deliver()
	}
	c.until(30, "member 2 is up to date", func() bool { return lost == 3 && c.converged() })
}

func TestSilentMemberIsNotSentTheSameEntriesAgainAndAgain(t *testing.T) {
	c, l := pipelining(t)
	l.becomeFollower(l.term, Member{})
	l.campaign(0)
	l.step(3, Message{Kind: MsgRequestVoteReply, Term: l.term})
	c.queue = nil
	for range 100 {
		l.Tick(c.wall)
		l.step(3, Message{Kind: MsgAppendEntriesReply, Term: l.term, Index: l.log.last})
		c.drain(l)
	}
	if got := sentTo(c, testMember(2), true); got > 1 {
		t.Errorf("a member that does not answer was sent entries %d times", got)
	}
}

func TestRegressedAcknowledgementLowersNothing(t *testing.T) {
	c, l := serving(t, 3)
	c.propose(l, "x")
	c.deliver()
	p := l.peer(testMember(2))
	match := p.match
	l.step(2, Message{Kind: MsgAppendEntriesReply, Term: l.term, Index: 1})
	l.step(2, Message{Kind: MsgAppendEntriesReply, Term: l.term, Index: 2, Reject: true})
	if p.match != match || p.next <= match {
		t.Errorf("match %d, was %d; next %d", p.match, match, p.next)
	}
}
