//go:build unix

package simulation

import (
	"strings"
	"testing"

	"ticketing.internal/wire"
)

// A node that has dialled a newcomer before that had its NodeID does not keep the connection for long: no message of Raft may pass over it. Else
// the two are deaf to each other when the newcomer's refusal is lost in a cut.
func TestScheduleNewcomerIsDialledTooEarly(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		back := s.others(leader)[0]
		back.crashes()
		back.disk.hangs, back.disk.after = true, bothSlots // it can ask, and not use the NodeID that it gets
		back.start()
		s.until("it is admitted", func() bool {
			r := leader.running.Member.Raft().Registry().Replacement
			return r != nil && r.Admitted()
		})
		back.stutters = true
		refused := func() (n int) {
			for _, line := range back.said {
				if strings.Contains(line, "another node was refused") && strings.Contains(line, "member="+leader.running.Member.Self.String()) {
					n++
				}
			}
			return n
		}
		for before := refused(); refused() == before; {
			s.pass(ms / 100)
		}
		s.pass(ms * 11 / 10) // the end of the handshake has arrived, and the refusal behind it has not left
		s.isolates(back)
		s.pass(3 * sec)
		s.connect()
		back.disk.hangs, back.stutters = false, false
		s.await("it is a voter again, before the kernel would notice", 5*sec, s.world.whole)
	})
}

// A node that comes back is given up by an operator at the moment when it is cut off, and nobody can tell it. It finds out by itself.
func TestScheduleGivenUpWhileItIsCutOff(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		back := s.others(s.leading())[0]
		back.crashes()
		back.start()
		admitted := func() bool {
			r := s.leading().running.Member.Raft().Registry().Replacement
			return r != nil && r.Admitted()
		}
		for !admitted() {
			s.pass(ms)
		}
		s.pass(5 * ms)
		s.isolates(back)
		s.check(s.asks(s.leading(), &wire.ControlRequest{Kind: wire.ControlAbort}).Code == wire.ControlDone, "it cannot be given up any more")
		s.pass(8 * sec) // what was to be told is given up too
		s.connect()
		s.await("it has come back once more", 40*sec, s.world.whole)
	})
}
