//go:build linux

package simulation

import (
	"testing"

	"ticketing.internal/server/config"
)

// refoundByMajority sets TICKETING_AFTER_LOSS=refound-majority on all machines.
func (w *world) refoundByMajority() {
	for _, h := range w.hosts {
		h.sets = func(c *config.Config) { c.Cluster.Refound, c.Cluster.RefoundMajority = true, true }
	}
}

// opensMarked starts a cluster with a marked roster and a longest lease of 60 s, and takes a lock for that long.
func (s *schedule) opensMarked() *simHold {
	s.refoundByMajority()
	s.opensByCommand(60_000)
	s.check(s.leader().Member.Raft().Registry().Roster.Marked, "the roster is not marked")
	hold := s.gets(s.client(s.leading()), "job", 60_000)
	s.pass(sec)
	return hold
}

// grantsWithin waits until a leader grants locks, and checks that its tokens are above an earlier one.
func (s *schedule) grantsWithin(limit int64, earlier *simHold) *simHold {
	s.await("a leader grants locks", limit, func() string {
		if l := s.leader(); l != nil {
			return l.Member.Unready(l.local()).String()
		}
		return "no leader"
	})
	hold := s.gets(s.client(s.leading()), "job", 1000)
	s.check(hold.token > earlier.token, "the token does not grow")
	return hold
}

func TestScheduleMajorityComesBackAndTheOthersFollow(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		playSeeds(t, nodes, 2, func(s *schedule) {
			hold := s.opensMarked()
			late := s.seated()[:nodes/2] // The lowest seats are missing.
			for _, h := range s.seated() {
				h.vanishes()
			}
			for _, h := range s.seated()[nodes/2:] {
				h.start()
			}
			s.grantsWithin(75*sec, hold)
			generation := s.leader().Member.Raft().Registry().Roster.Generation
			late[0].start()
			s.comesBackEmpty(late[1:]...)
			s.whole()
			got := s.leader().Member.Raft().Registry().Roster.Generation
			s.check(got == generation+uint64(len(late)-1), "generation %d follows %d", got, generation)
		})
	}
}

func TestScheduleSurvivorThatWasCutOffFollows(t *testing.T) {
	play(t, 3, func(s *schedule) {
		hold := s.opensMarked()
		survivor := s.leading()
		s.isolates(survivor)
		s.losesPower(s.others(survivor)...)
		s.pass(2 * sec) // until it has stepped down
		s.grantsWithin(73*sec, hold)
		s.check(survivor.starts == 1, "the survivor has restarted")
		s.connect()
		s.await("the survivor joins", 15*sec, s.world.whole)
	})
}

func TestScheduleSurvivorWaitsForASilentSeat(t *testing.T) {
	for name, returns := range map[string]bool{"it returns": true, "it stays away": false} {
		t.Run(name, func(t *testing.T) {
			play(t, 3, func(s *schedule) {
				hold := s.opensMarked()
				domain := s.leader().Member.Plan.Domain
				s.isolates(s.hosts[2])
				s.losesPower(s.hosts[0])
				s.pass(29 * sec)
				if !returns {
					s.grantsWithin(76*sec, hold)
					return
				}
				s.connect()
				s.whole()
				s.check(s.leader().Member.Plan.Domain == domain, "the cluster was refounded")
			})
		})
	}
}
