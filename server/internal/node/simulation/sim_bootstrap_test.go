//go:build unix

package simulation

import (
	"strings"
	"testing"
)

// A first node that restarts while the domain is being made keeps it from opening for ever. The others say so at once, and what to do: else
// the others would wait for the credential's end, and the restarted one would be sent to `cluster replace`, which needs an open domain.
func TestScheduleFirstNodeRestartsBeforeTheDomainIsOpen(t *testing.T) {
	t.Parallel()
	for name, withMarker := range map[string]bool{"before its marker": false, "after its marker": true} {
		t.Run(name, func(t *testing.T) {
			play(t, 3, func(s *schedule) {
				for _, h := range s.hosts[:3] {
					h.retiring = true
					h.start()
				}
				again, others := s.hosts[1], []*simHost{s.hosts[0], s.hosts[2]}
				again.disk.hangs = !withMarker
				for !others[0].running.link.promises.accepted || again.running.link.promises.accepted != withMarker {
					s.pass(ms / 10)
				}
				again.crashes()
				again.disk.hangs = false
				again.start()
				s.pass(5 * sec)
				told := 0 // a node that ends for good may have reached one of them only
				for _, h := range others {
					if why := h.running.Member.Unready(h.running.local()).String(); strings.Contains(why, "seat 2") && strings.Contains(why, "ticketing cluster init") {
						told++
					}
				}
				s.check(told == 2 || told == 1 && !withMarker, "%s", s.describe())
				for _, h := range s.hosts {
					h.skew += 600_000 // the credential ends
				}
				s.await("all give up a minute later", 70*sec, s.nobody)
				for _, h := range s.hosts[:3] {
					s.check(strings.Contains(h.gone, "ticketing cluster init"), "machine %d ends with %q", h.index+1, h.gone)
				}
			})
		})
	}
}

// A full disk costs a node its time and nothing else: neither a NodeID for each try, nor a new domain its opening.
func TestScheduleMarkerCannotBeWritten(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		full := s.hosts[1]
		full.disk.full = true
		for _, h := range s.hosts[:3] {
			h.start()
		}
		s.pass(5 * sec)
		full.disk.full = false
		s.whole()

		full.crashes()
		full.disk.full = true // which does not matter any more
		full.start()
		s.whole()

		full.crashes()
		full.disk.broken, full.disk.after = true, bothSlots // the writes before it asks still succeed
		full.start()
		s.pass(5 * sec)
		s.check(full.says("the state file cannot be written"), "nothing is said of the disk")
		full.disk.broken = false
		s.whole()
		s.check(len(full.exits) == 0, "it ends: %v", full.exits)
		s.check(full.running.Member.Self.NodeID == 5, "it is %v, after two returns", full.running.Member.Self)
	})
}
