//go:build linux

package simulation

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/config"
	"ticketing.internal/server/node/engine"
	"ticketing.internal/server/node/restart"
	"ticketing.internal/server/system"
	"ticketing.internal/wire"
)

// losesPower ends the processes of these machines at once, and starts the next ones.
func (s *schedule) losesPower(hosts ...*simHost) {
	for _, h := range hosts {
		h.vanishes()
	}
	for _, h := range hosts {
		h.start()
	}
}

// refounds runs `ticketing cluster refound` from where these machines are reached. It returns why the command refuses,
// or "".
func (s *schedule) refounds(hosts ...*simHost) (why string) {
	f := s.refound(hosts, simHosts)
	s.until("the command ends", func() bool { return f.done })
	if f.obstacle != nil {
		return f.obstacle.Why
	}
	return ""
}

// opensAnew waits until a leader serves in another domain than before, and returns its machine.
func (s *schedule) opensAnew(before raft.Domain) *simHost {
	s.until("the successor opens", func() bool { return s.leader() != nil && s.leader().Domain != before })
	return s.leader().h
}

// pauseLeft is for how long the leader still refuses acquires because of old leases, in ns.
func (s *schedule) pauseLeft() int64 { return s.leading().running.Metrics().Recovery }

// replaces gives the seat of a machine to another one, and waits until it has it.
func (s *schedule) replaces(old, by *simHost) {
	old.retiring, by.seat = true, old.seat
	by.joins(s.prepares(old.seat, by, 60_000))
	s.until("the newcomer has the seat", func() bool { return by.unready() == "" })
}

func TestScheduleRefoundAfterAPowerCut(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		play(t, nodes, func(s *schedule) {
			s.limitLeases(10_000)
			s.opens()
			c, hosts := s.client(s.leading()), s.others()
			tooLong := s.answer(c.asks("job", 0, 10_001))
			s.check(tooLong.Op == wire.OpError && tooLong.Code == uint16(wire.InvalidLease), "a lease above the limit: %v", tooLong)
			lock := s.gets(c, "job", 10_000)
			s.check(strings.Contains(s.refounds(hosts...), "not lost"), "a cluster that serves is refounded")

			s.losesPower(hosts...)
			s.pass(4 * sec)
			status := hosts[1].running.Status()
			s.check(status.Refound != nil && status.Refound.Possible, "the status says %+v", status.Refound)
			s.check(strings.Contains(status.WhyNotReady, "run `ticketing cluster refound`"), "it says %q", status.WhyNotReady)
			s.check(s.refounds(hosts...) == "", "the command refuses")
			leader := s.opensAnew(s.domain)
			s.check(leader.says("the cluster was lost, and is refounded"), "nothing is said of it")
			s.whole()
			s.check(s.gets(s.client(s.leading()), "job", 10_000).token > lock.token, "the token does not grow")
			s.check(s.answer(s.client(s.leading()).asks("next", 0, 10_001)).Op == wire.OpError, "the limit is not inherited")
		})
	}
}

// The credential of the first domain is still in the environment, and valid. A restart does not go back to that domain.
func TestScheduleRefoundedNodeIgnoresItsFirstCredential(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.limitLeases(1000)
		s.opens()
		s.losesPower(s.others()...)
		s.check(s.refounds(s.others()...) == "", "the command refuses")
		back := s.others(s.opensAnew(s.domain))[0]
		s.whole()
		s.losesPower(back)
		s.whole()
		s.check(s.leading().says("restarted, and is back"), "the leader does not tell of the restart")
		s.check(!s.leading().says("retired for good") && !s.leading().says("replacement"), "it tells of a replacement")
	})
}

func TestScheduleRefoundWithoutAnOperator(t *testing.T) {
	for name, survivors := range map[string]int{"all restart": 0, "one survives": 1} {
		t.Run(name, func(t *testing.T) {
			play(t, 3, func(s *schedule) {
				s.limitLeases(30_000)
				s.refoundAutomatically()
				s.opens()
				s.gets(s.client(s.leading()), "job", 30_000)
				s.losesPower(s.others()[survivors:]...)
				s.await("the cluster grants again", 40*sec, s.world.whole)
			})
		})
	}
}

func TestScheduleRefoundWaitsUnlessAllNodesAreSetToIt(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.refoundAutomatically()
		s.hosts[2].sets = func(*config.Config) {}
		s.opens()
		s.losesPower(s.others()...)
		s.pass(30 * sec)
		s.check(s.hosts[0].starts == 2 && s.hosts[0].says("not all nodes have TICKETING_AFTER_LOSS"), "%s", s.describe())
	})
}

// No node knows a leader, but the operator reaches them all: their processes could still elect one.
func TestScheduleRefoundNotInAPartition(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.opens()
		for _, h := range s.hosts {
			s.isolates(h)
		}
		s.losesPower(s.hosts[2])
		s.pass(5 * sec)
		why := s.refounds(s.others()...)
		s.check(strings.Contains(why, "repair the network"), "the command says %q", why)
		s.connect()
		s.whole()
	})
}

func TestScheduleRefoundNamesTheSeatInTheWay(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.opens()
		hosts := s.others()
		s.losesPower(hosts...)
		refuses := func(want string) {
			why := s.refounds(hosts...)
			s.check(strings.HasPrefix(why, "seat 2 ") && strings.Contains(why, want), "the command says %q", why)
			s.check(!slices.ContainsFunc(hosts, func(h *simHost) bool { return len(h.exits) > 0 }), "a node has ended")
		}
		second := hosts[1]
		second.skew += 300_000
		refuses("set the clocks")
		second.skew -= 300_000
		second.crashes()
		refuses("does not answer: start it")
		second.disk.broken = true
		second.start()
		s.pass(sec)
		refuses("repair its disk")
	})
}

// Minutes after a power cut, no lease can run any more.
func TestScheduleRefoundCountsTheTimeSinceTheLoss(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.opens()
		s.gets(s.client(s.leading()), "job", 250_000)
		s.losesPower(s.others()...)
		s.pass(260 * sec)
		s.check(s.refounds(s.others()...) == "", "the command refuses")
		s.opensAnew(s.domain)
		s.check(s.pauseLeft() == 0, "it pauses for %d ms", s.pauseLeft()/ms)
	})
}

// One node has been away for long, and one has run for long. The two others granted until a moment ago.
func TestScheduleRefoundCountsOnlyTheTimeWithoutAMajority(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.limitLeases(20_000)
		s.opens()
		leader := s.leading()
		away, last := s.others(leader)[0], s.others(leader)[1]
		s.isolates(away)
		s.losesPower(away)
		s.pass(30 * sec)
		s.gets(s.client(leader), "job", 20_000)
		s.losesPower(last)
		s.pass(sec)
		s.connect()
		s.check(s.refounds(s.others()...) == "", "the command refuses")
		s.opensAnew(s.domain)
		s.whole()
	})
}

// A cluster with short leases follows one with long leases, and is lost during its pause.
func TestScheduleRefoundDuringALongerPause(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.limitLeases(40_000)
		s.opens()
		first := s.domain
		s.gets(s.client(s.leading()), "job", 40_000)
		s.renew(0)
		s.limitLeases(2000)
		s.opensAnew(first)
		s.check(s.pauseLeft() > 39*sec && s.pauseLeft() <= 40*sec, "it pauses for %d ms", s.pauseLeft()/ms)
		s.pass(3 * sec)
		for _, longest := range []int64{40 * sec, 2 * sec} { // once the pause is served, the longer limit is forgotten
			before := s.leader().Domain
			s.losesPower(s.others()...)
			s.check(s.refounds(s.others()...) == "", "the command refuses")
			s.opensAnew(before)
			s.check(s.pauseLeft() <= longest, "it pauses for %d ms", s.pauseLeft()/ms)
			s.whole()
			s.pass(2 * sec)
		}
	})
}

// A machine without a marker cannot say how long the leases were.
func TestScheduleNewMachineMakesTheFullPause(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.limitLeases(2000)
		s.opens()
		first := s.domain
		s.pass(sec)
		s.renew(0)
		s.hosts[1].disk = simDisk{files: map[string][]byte{}}
		s.opensAnew(first)
		s.check(s.pauseLeft() > 249*sec, "it pauses for %d ms", s.pauseLeft()/ms)
	})
}

// One node restarts after it has accepted the successor. That never opens, and the next attempt mends it.
func TestScheduleRefoundIsInterrupted(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.limitLeases(1000)
		s.opens()
		hosts, third := s.others(), s.hosts[2]
		s.losesPower(hosts...)
		s.check(s.refounds(hosts...) == "", "the command refuses")
		for third.running == nil || third.running.Member.Raft() == nil {
			s.pass(ms / 10)
		}
		s.losesPower(third)
		s.pass(10 * sec)
		s.check(s.leader() == nil, "the successor has opened without the third node")
		s.check(s.refounds(hosts...) == "", "the second command refuses")
		s.whole()
	})
}

// Nobody mends a successor that is half made. Its nodes do not give up, and can still be refounded later.
func TestScheduleRefoundOutlastsItsCredential(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.limitLeases(1000)
		s.opens()
		hosts := s.others()
		s.losesPower(hosts...)
		s.check(s.refounds(hosts...) == "", "the command refuses")
		for s.hosts[2].running == nil || s.hosts[2].running.accepted == nil {
			s.pass(ms / 10)
		}
		s.losesPower(s.hosts[2])
		s.pass(200 * sec)
		s.check(s.refounds(hosts...) == "", "the second command refuses")
		s.whole()
	})
}

// The replaced machine comes back with the power, and has no part in the successor.
func TestScheduleRefoundAfterAReplacement(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.limitLeases(1000)
		s.refoundAutomatically()
		s.opens()
		old := s.hosts[0]
		old.vanishes()
		s.replaces(old, s.hosts[3])
		s.pass(sec)
		s.losesPower(s.others()...)
		old.start()
		leader := s.opensAnew(s.domain)
		s.whole()
		s.check(*leader.running.Status().RosterGeneration == 2, "the generation is not inherited")
		s.check(old.running.Domain == s.domain, "the replaced machine is in the successor")
	})
}

// outdates replaces two machines, the second of which has led the first replacement. The disks of the first three
// machines hang meanwhile: that of the leader from its joint entry on, unless it is to catch up. Then these three are
// switched off, while the newcomers go on. It returns them, the leader second.
func (s *schedule) outdates(leaderCatchesUp bool) []*simHost {
	s.addSpare()
	s.opens()
	s.pass(sec)
	b := s.leading()
	a, c, d, e := s.others(b)[0], s.others(b)[1], s.hosts[3], s.hosts[4]
	a.disk.hangs, c.disk.hangs = true, true
	b.changes(func(m *raft.Message) *raft.Message {
		b.disk.hangs = b.disk.hangs || !leaderCatchesUp && b.running.Member.Raft().Status().Configuration.Joint()
		return m
	})
	s.replaces(a, d)
	s.pass(sec)
	s.handsOver(d)
	b.disk.hangs = true
	s.replaces(b, e)
	s.pass(sec)
	outdated := []*simHost{a, b, c}
	for _, h := range outdated {
		if h.running != nil {
			h.vanishes()
		}
		for _, newcomer := range []*simHost{d, e} {
			s.setCut(h.index, newcomer.index, true, true)
		}
	}
	return outdated
}

// foundsNothing starts machines whose roster is outdated, and has them refound in every way. The cluster that has left
// them behind must stay the only one.
func (s *schedule) foundsNothing(outdated []*simHost) {
	for _, h := range outdated {
		h.gone = ""
		h.start()
		h.disk.hangs = false
	}
	s.pass(sec)
	s.check(s.refounds(outdated...) != "", "the command does not refuse")
	s.foundRecklessly(outdated[0], outdated)
	s.pass(15 * sec)
	for _, h := range outdated {
		s.check(h.running.Member.Raft() == nil, "machine %d is in the Raft of a successor", h.index+1)
	}
}

// No marker has caught up with two replacements. The leader of the first had noted that it was about to make one.
func TestScheduleOutdatedRosterWasChanging(t *testing.T) {
	play(t, 3, func(s *schedule) { s.foundsNothing(s.outdates(false)) })
}

// One of the three knows a later roster.
func TestScheduleOutdatedRosterIsKnownToBe(t *testing.T) {
	play(t, 3, func(s *schedule) { s.foundsNothing(s.outdates(true)) })
}

// The newer slot of the only marker that knows is damaged.
func TestScheduleOutdatedRosterAndADamagedSlot(t *testing.T) {
	play(t, 3, func(s *schedule) {
		outdated := s.outdates(false)
		file := outdated[1].disk.files[system.StateName]
		newest, err := restart.Open(file)
		s.check(err == nil, "%v", err)
		binary.BigEndian.PutUint64(file[newest.Index*restart.SlotSize+restart.HeaderSize:], 0xdead)
		s.foundsNothing(outdated)
	})
}

// A directory that has come back by `cluster replace` is another home. It no longer stands for the one that it was.
func TestScheduleOutdatedRosterAndADirectoryThatJoinsAgain(t *testing.T) {
	play(t, 3, func(s *schedule) {
		outdated := s.outdates(false)
		b := outdated[1]
		b.gone = ""
		b.joins(s.prepares(b.seat, b, 3000))
		b.disk.hangs = false
		s.pass(4 * sec)
		b.crashes()
		s.foundsNothing(outdated)
	})
}

// A newcomer restarts as a learner, and so gets in by a rejoin. It still is another machine.
func TestScheduleRosterChangesForALearnerThatRestarts(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.opens()
		leader, spare := s.leading(), s.hosts[3]
		old := s.others(leader)[0]
		old.retiring = true
		spare.joins(s.prepares(old.seat, spare, 60_000))
		for spare.running.Member.Raft() == nil {
			s.pass(ms / 10)
		}
		s.losesPower(spare)
		s.until("the newcomer has the seat", func() bool { return spare.unready() == "" })
		s.check(*leader.running.Status().RosterGeneration == 2, "the generation has not risen")
	})
}

// A leader whose disk fails cannot note a replacement, and lets another node make it.
func TestScheduleLeaderThatCannotNoteAReplacement(t *testing.T) {
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		leader.disk.broken = true
		s.replaces(s.others(leader)[0], s.hosts[3])
		s.check(s.leading() != leader, "it still leads")
	})
}

// A cluster of the version before is upgraded node by node, with a lock held. There is a way back until the last node.
func TestScheduleUpgradeNodeByNode(t *testing.T) {
	play(t, 3, func(s *schedule) {
		for _, h := range s.hosts {
			h.older = true
		}
		s.opens()
		lock := s.gets(s.client(s.leading()), "job", 200_000)
		runs := func(h *simHost, older bool) {
			before := h.starts
			h.older = older
			h.stops(true)
			s.until("it has started", func() bool { return h.starts > before })
			s.whole()
			s.pass(2 * sec)
			s.check(h.running.older == older, "machine %d cannot run that version", h.index+1)
		}
		runs(s.hosts[0], false)
		runs(s.hosts[1], false)
		s.handsOver(s.hosts[1])
		runs(s.hosts[0], true)
		runs(s.hosts[0], false)
		s.check(s.hosts[1].disk.format() == 2, "a marker has format 3 beside an older node")
		s.check(strings.Contains(s.refounds(s.others()...), "upgraded"), "the command does not tell of the older node")

		runs(s.hosts[2], false)
		for _, h := range s.others() {
			s.check(h.disk.format() == 3 && h.disk.marker.Roster.Generation == 1, "machine %d has no roster", h.index+1)
		}
		s.check(s.gives(s.client(s.leading()), lock) == wire.OpReleased, "the lock is lost")

		old, spare := s.others(s.leading())[0], s.hosts[3]
		spare.joins(s.prepares(old.seat, spare, 60_000))
		s.pass(5 * sec)
		s.check(spare.unready() == engine.NotReadyJoining && spare.says("needs peer protocol 3"), "an older node gets in")
	})
}
