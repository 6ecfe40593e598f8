//go:build unix

package simulation

import (
	"strings"
	"testing"

	"ticketing.internal/server/internal/node/engine"
)

// remembers counts the events of a kind that contain text.
func (h *simHost) remembers(kind, text string) (n int) {
	for _, e := range h.running.Events(engine.EventsQuery{Kind: kind, Limit: 100}).Events {
		if strings.Contains(e.Text, text) {
			n++
		}
	}
	return n
}

// recordsAlone waits until a machine has such an event, and checks that there is no second one anywhere.
func (s *schedule) recordsAlone(h *simHost, kind, text string) {
	s.until("there is an event "+kind+": "+text, func() bool { return h.remembers(kind, text) > 0 })
	s.pass(2 * sec)
	n := 0
	for _, each := range s.others() {
		n += each.remembers(kind, text)
	}
	s.check(n == 1, "%d events %s: %s", n, kind, text)
}

// The leader alone records how locks end, and a change of leader shows on every node.
func TestScheduleEventsOfLocksAndLeaders(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		first := s.leading()
		s.gets(s.client(first), "job", 1000)
		s.answer(s.client(first).asks("job", 5000, 10_000))
		s.recordsAlone(first, "lease_expired", "and 1 waited")

		second := s.others(first)[0]
		s.handsOver(second)
		s.recordsAlone(first, "step_down", "stepped down")
		s.recordsAlone(second, "lease_expired", "a client of an earlier leader had held it for 10")
		for _, h := range s.others() {
			s.check(h.remembers("election", "leader seat") == 2, "machine %d has missed an election", h.index+1)
		}

		s.isolates(second)
		s.recordsAlone(second, "step_down", "majority is out of reach")
		s.check(second.remembers("step_down", "") == 1, "one step-down is told twice")
	})
}

func TestScheduleEventsOfAMember(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		h := s.others(leader)[0]
		h.pauses(6 * sec)
		s.recordsAlone(leader, "member_went", "does not answer")
		s.recordsAlone(leader, "member_came", "answers the cluster leader again")
		s.recordsAlone(h, "stall", "did not run")

		h.crashes()
		h.start()
		s.recordsAlone(leader, "member_came", "restarted, and is back")

		h.disk.broken = true
		s.pass(10 * sec)
		s.recordsAlone(h, "state_unwritable", "state file cannot be written")
		h.disk.broken = false
		s.recordsAlone(h, "readiness", "can be written again")
	})
}

func TestScheduleEventOfAStateFile(t *testing.T) {
	t.Parallel()
	play(t, 1, func(s *schedule) {
		s.opens()
		h := s.hosts[0]
		c := s.client(h)
		h.disk.broken = true
		c.asks("job", 0, 200_000)
		s.recordsAlone(h, "state_unwritable", "Acquires are refused")
	})
}
