//go:build unix

package simulation

import (
	"fmt"
	"testing"

	"ticketing.internal/server/config"
	"ticketing.internal/wire"
)

// asksForMark has c win the lead of key, and ask for a mark of so many ms. It returns the answer.
func (s *schedule) asksForMark(c *simClient, key string, millis uint32) *wire.Reply {
	c.conn.send(c.extend(nil, s.leadsRound(c, key, 3000), millis))
	return s.answer(c.conn.asks[len(c.conn.asks)-1])
}

// marks has a new client of h mark the key simLead for a day.
func (s *schedule) marks(h *simHost) {
	r := s.asksForMark(s.client(h), simLead, 86_400_000)
	s.check(r.Op == wire.OpGranted, "the mark is answered %v, code %d", r.Op, r.Code)
}

// seesMark checks that the key simLead is refused with the time of a mark.
func (s *schedule) seesMark(h *simHost) {
	r := s.answer(s.client(h).asks(simLead, 0, 1000))
	s.check(r.Op == wire.OpTimeout && wire.IsMark(r.Millis), "the marked key is answered %v, %d ms", r.Op, r.Millis)
}

// The longest lease of the cluster does not limit a mark, and the mark outlives every process that has seen it made.
func TestScheduleAMarkSurvivesFailoversAndRestarts(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.limitLeases(3000)
		s.opens()
		first := s.leading()
		s.marks(first)
		for _, h := range append([]*simHost{first}, s.others(first)...) {
			h.crashes()
			s.pass(10 * sec)
			s.seesMark(s.leading())
			h.start()
			s.whole()
		}
		s.handsOver(first)
		s.seesMark(first)
	})
}

// A lead becomes a mark while a snapshot is being made, and the node that has restored it then ends the mark on time.
func TestScheduleAMarkIsMadeDuringASnapshot(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		for range 5 {
			s.client(leader).fills(2000, 100)
		}
		s.pass(sec)
		holder := s.client(leader)
		lead := s.leads(holder, 3000)
		back := s.others(leader)[0]
		back.crashes()
		s.afterSnapshotBytes(leader, 1, func() { holder.conn.send(holder.extend(nil, lead, 400_000)) })
		back.start()
		s.whole()
		s.handsOver(back)
		s.pass(300 * sec)
		r := s.answer(s.client(back).asks(simLead, 0, 1000))
		s.check(r.Op == wire.OpTimeout && r.Millis > 0, "the marked key is answered %v", r.Op)
		s.pass(110 * sec)
		r = s.answer(s.client(back).asks(simLead, 0, 1000))
		s.check(r.Op == wire.OpGranted, "after the mark, the key is answered %v", r.Op)
	})
}

// A restarted single server keeps out a machine that is a little late, but does not wait for the end of the mark.
func TestScheduleARestartWaitsForAMinuteOfAMark(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*simHost){
		"crash": (*simHost).crashes,
		"stop":  func(h *simHost) { h.stops(false) },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, func(s *schedule) {
				s.opens()
				server := s.hosts[0]
				s.marks(server)
				marked := s.now
				end(server)
				s.until("the server has ended", func() bool { return server.running == nil })
				s.check(s.now-marked < 2*sec, "the drain waits for the mark")
				server.start()
				s.pass(marked + 59*sec - s.now)
				r := s.answer(s.client(server).asks(simLead, 0, 1000))
				s.check(r.Op == wire.OpBusy, "after 59 s the key is answered %v", r.Op)
				s.pass(12 * sec)
				s.gets(s.client(server), simLead, 1000)
			})
		})
	}
}

// A refounded cluster has forgotten its marks, and pauses only for its longest lease.
func TestScheduleARefoundingForgetsAMark(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.limitLeases(3000)
		s.opens()
		s.marks(s.leading())
		s.pass(sec)
		s.losesPower(s.seated()...)
		leader := s.opensAnew(s.domain)
		s.check(s.pauseLeft() < 5*sec, "it pauses for %d ms", s.pauseLeft()/ms)
		s.pass(5 * sec)
		s.gets(s.client(leader), simLead, 1000)
	})
}

func TestScheduleMarksLeaveHalfOfTheKeysToLocks(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.set(func(c *config.Config) { c.MaxKeys = 4 })
		s.opens()
		c := s.client(s.leading())
		for _, key := range []string{"a0", "a1"} {
			s.check(s.asksForMark(c, key, wire.MaxMarkMillis).Op == wire.OpGranted, "%s is not marked", key)
		}
		r := s.asksForMark(c, simLead, wire.MaxMarkMillis)
		s.check(r.Op == wire.OpBusy && wire.Busy(r.Code) == wire.BusyTooManyKeys, "the third mark is answered %v", r.Op)
		s.check(s.leading().says("rounds are not marked as done"), "the log does not name the limit of marks")
		s.pass(4 * sec)
		s.gets(c, simLead, 1000)
	})
}

// The leak asks for all of its marks at once, so none of them is decided when the last one is judged.
func TestScheduleALeakOfMarksFailsAlone(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.set(func(c *config.Config) { c.MaxKeys = 200 })
		s.opens()
		first := s.leading()
		leak := s.client(first)
		for i := range 120 {
			s.leadsRound(leak, fmt.Sprint("leak/", i, simRound), 50_000)
		}
		var requests []byte
		for _, h := range leak.holds {
			requests = leak.extend(requests, h, 86_400_000)
		}
		leak.conn.send(requests)
		s.until("the marks are answered", func() bool { return len(leak.conn.asks) == 0 })
		marks := first.running.Engine.Manager.Stats().Marks
		s.check(marks == 90, "the leak has got %d of 100 marks", marks)
		s.check(first.says("the group of this key has filled its share"), "the log does not name the share")

		first.crashes()
		c := s.client(s.leading())
		r := s.asksForMark(c, "leak/more"+simRound, 86_400_000)
		s.check(r.Op == wire.OpBusy, "after a failover, a mark of the leak is answered %v", r.Op)
		r = s.asksForMark(c, "billing/backup"+simRound, 86_400_000)
		s.check(r.Op == wire.OpGranted, "the mark of another group is answered %v", r.Op)
	})
}
