//go:build unix

package simulation

// Schedules in a network whose round trips exceed the election timeout, and after such a lag has ended.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/config"
	"ticketing.internal/wire"
)

// opensWithLag starts a cluster that is in use, lets all its links lag, and waits until the pings have measured that.
func (s *schedule) opensWithLag(roundTrip int64) *simUse {
	s.opens()
	use := s.keepsLocking()
	s.growsTo(roundTrip, s.allLinksLag)
	s.pass(3*sec + 4*roundTrip)
	return use
}

func TestScheduleLocksReturnWhileAllLinksLag(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(s *schedule, leader *simHost){
		"crash":     func(_ *schedule, leader *simHost) { leader.crashes() },
		"power cut": func(_ *schedule, leader *simHost) { leader.vanishes() },
		"stop":      func(_ *schedule, leader *simHost) { leader.stops(false) },
		"transfer":  func(s *schedule, leader *simHost) { s.transfersTo(leader, s.others(leader)[0]) },
	} {
		for nodes, roundTrip := range map[int]int64{3: sec, 5: 600 * ms} {
			t.Run(fmt.Sprintf("%s among %d", name, nodes), func(t *testing.T) {
				play(t, nodes, func(s *schedule) {
					use := s.opensWithLag(roundTrip)
					old := s.leading()
					term, hold := old.running.term(), s.gets(s.client(old), "job", 60_000)
					use.pausesAtMost(7*roundTrip, func() {
						fault(s, old)
						s.pass(10 * roundTrip)
					})
					next := s.leading()
					s.check(next != old && next.running.term() == term+1, "it took %d terms", next.running.term()-term)
					s.check(s.gives(s.client(next), hold) == wire.OpReleased, "the lock is lost")
				})
			})
		}
	}
}

// The leader may stop only when the restarted node votes again, and that node never takes a round in under 300 ms.
func TestScheduleDistantNodeRejoinsAClusterInUse(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		s.keepsLocking()
		leader := s.leading()
		far := s.others(leader)[0]
		s.growsTo(300*ms, far.lags)
		hold := s.gets(s.client(leader), "job", 120_000)
		for _, h := range []*simHost{far, leader} {
			h.crashes()
			s.pass(sec)
			h.start()
			s.whole()
		}
		s.check(s.gives(s.client(s.leading()), hold) == wire.OpReleased, "the lock is lost")
	})
}

// No connection ends, so only its overdue ping tells the near follower that its majority is now far away.
func TestScheduleLocksReturnWhenTheNearLeaderVanishes(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		use := s.keepsLocking()
		leader := s.leading()
		s.growsTo(sec, s.others(leader)[0].lags)
		s.pass(7 * sec)
		use.pausesAtMost(7*sec, func() {
			leader.vanishes()
			s.pass(10 * sec)
		})
	})
}

// The target vanishes after it has taken the last entry, and before TimeoutNow reaches it.
func TestScheduleTransferEndsWhenItsDistantTargetFallsSilent(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opensWithLag(sec)
		leader := s.leading()
		target := s.others(leader)[0]
		s.transfersTo(leader, target)
		s.pass(1100 * ms)
		target.vanishes()
		s.pass(1100 * ms)
		s.check(!leader.running.Member.Raft().Status().State.Transferring, "locks are still held back")
		s.stays(leader, 5*sec)
	})
}

// TCP pauses for over a round trip when it repairs a loss. Here that meets all links of one direction at once.
func TestScheduleLeaderOutlastsAPauseOfTCPInASlowNetwork(t *testing.T) {
	t.Parallel()
	for _, direction := range []string{"to the leader", "from the leader"} {
		t.Run(direction, func(t *testing.T) {
			play(t, 3, func(s *schedule) {
				s.opens()
				s.growsTo(400*ms, s.allLinksLag)
				s.pass(6 * sec)
				leader := s.leading()
				for range 20 { // The pauses meet the pings at different moments.
					for _, follower := range s.others(leader) {
						if direction == "to the leader" {
							s.pausesLink(follower, leader, 720*ms)
						} else {
							s.pausesLink(leader, follower, 720*ms)
						}
					}
					s.stays(leader, 3*sec)
				}
			})
		})
	}
}

// The first answer takes a round trip, and the pause comes on top of that.
func TestScheduleNewLeaderOutlastsAPauseOfTCPInASlowNetwork(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opensWithLag(800 * ms)
		s.leading().crashes()
		var candidate *simHost
		s.until("a node stands for election", func() bool {
			for _, h := range s.others() {
				if h.running.Member.Raft().Status().State.Role == raft.RoleCandidate {
					candidate = h
				}
			}
			return candidate != nil
		})
		term := candidate.running.term()
		s.pass(700 * ms) // The vote is about to arrive.
		s.pausesLink(candidate, s.others(candidate)[0], 1400*ms)
		s.check(s.leading() == candidate && candidate.running.term() == term, "the pause has caused another election")
	})
}

func TestScheduleLeaderStepsDownInTimeAfterALag(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opensWithLag(sec)
		s.leading().crashes()
		leader := s.leading()
		s.allLinksLag(0)
		s.pass(3 * sec)
		s.check(s.leading() == leader, "the leader has changed")
		s.isolates(leader)
		s.pass(300 * ms)
		s.check(!leader.running.serves(), "a leader that is cut off still serves")
	})
}

// If the lag ends with the leader, the last pings are still slow, and one may be on its way.
func TestScheduleFailoverIsQuickAgainAfterALag(t *testing.T) {
	t.Parallel()
	for since, limit := range map[int64]int64{0: sec, 2500 * ms: 400 * ms} {
		play(t, 3, func(s *schedule) {
			use := s.opensWithLag(sec)
			s.allLinksLag(0)
			s.pass(since)
			use.pausesAtMost(limit, func() {
				s.leading().vanishes()
				s.pass(3 * sec)
			})
		})
	}
}

// The pings of a busy node are slow, but a majority without it is near. So it is replaced as quickly as any other.
func TestScheduleBusyLeaderPutsOffNoFailover(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fault func(leader *simHost)
		limit int64
	}{
		"kill":   {(*simHost).crashes, 60 * ms},
		"freeze": {func(leader *simHost) { leader.pauses(5 * sec) }, 320 * ms},
	} {
		for _, nodes := range []int{3, 5} {
			t.Run(fmt.Sprintf("%s among %d", name, nodes), func(t *testing.T) {
				play(t, nodes, func(s *schedule) {
					s.opens()
					busy := s.leading()
					s.growsTo(600*ms, busy.lags) // To the others, a queue in the process looks like one in its links.
					s.stays(busy, 6*sec)
					term := busy.running.term()
					test.fault(busy)
					s.pass(300*ms + test.limit) // First its last messages arrive.
					hasTakenOver := func(h *simHost) bool { return h.running.serves() && h.running.term() > term }
					s.check(slices.ContainsFunc(s.others(busy), hasTakenOver), "no other node serves yet")
				})
			})
		}
	}
}

// An operator is told to keep a node that might not rejoin. The node itself does not wait for the network.
func TestScheduleCanStopSaysNoAboveOneSecond(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		far, near := s.others(leader)[0], s.others(leader)[1]
		answers := func(h *simHost, takeTurn bool, want string) {
			request := &wire.ControlRequest{Kind: wire.ControlCanStop, Seat: uint8(h.index + 1), TakeTurn: takeTurn}
			reply := s.asks(leader, request)
			isRight := strings.Contains(reply.Text, want) && (reply.Code == wire.ControlDone) == (want == "may stop")
			s.check(isRight, "seat %d is told %q, want %q", h.index+1, reply.Text, want)
		}
		s.growsTo(sec, far.lags)
		s.pass(8 * sec)
		answers(far, false, "may stop")
		answers(leader, false, "may stop")

		far.lags(1200 * ms)
		s.pass(8 * sec)
		answers(far, false, "takes 1.2s")
		answers(far, true, "check the network")
		answers(leader, true, "check the network")
		answers(near, false, "may stop") // No refusal has taken the turn.

		far.pauses(20 * sec) // Its connection stays open, and its last round trips stay long.
		s.pass(15 * sec)
		answers(far, false, "may stop")
		s.pass(15 * sec)

		far.stops(false)
		s.pass(10 * sec)
		s.check(far.running == nil && !far.says("without permission"), "the far node has not got its turn")
		answers(far, false, "may stop")
	})
}

// A far node may take two round trips to catch up, but a monitor must still hear that it is behind.
func TestScheduleDistantNodeCountsAsBehind(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		s.keepsLocking()
		leader := s.leading()
		s.growsTo(sec, s.others(leader)[0].lags)
		s.pass(8 * sec)
		s.check(leader.running.Member.Raft().FailuresTolerated() == 0, "the far node counts as up to date")
	})
}

func TestScheduleIdleLeaderHandsOverToTheNearestNode(t *testing.T) {
	t.Parallel()
	for _, farSeat := range []int{2, 3} {
		play(t, 3, func(s *schedule) {
			leader, far := s.hosts[0], s.hosts[farSeat-1]
			far.lags(400 * ms)
			s.opens()
			s.handsOver(leader)
			s.pass(5 * sec)
			leader.stops(false)
			s.until("the leader has stopped", func() bool { return leader.running == nil })
			s.check(s.leading() != far, "the far node leads")
		})
	}
}

// A far node can win an election. It then gives way, although a leader that is merely slow would stay.
func TestScheduleFarLeaderGivesWay(t *testing.T) {
	t.Parallel()
	for name, becomesFar := range map[string]func(s *schedule, far *simHost){
		"it has always been far": func(s *schedule, far *simHost) {
			far.lags(300 * ms)
			s.opens()
		},
		"the others are a third as far apart": func(s *schedule, far *simHost) {
			far.lags(300 * ms)
			s.lengthens(s.hosts[0], s.hosts[1], 100*ms)
			s.opens()
		},
		"it has given way before": func(s *schedule, far *simHost) {
			s.opens()
			s.handsOver(far)
			s.pass(simSettled)
			s.growsTo(300*ms, far.lags)
			s.isReplaced(far)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 3, func(s *schedule) {
				far := s.hosts[2]
				becomesFar(s, far)
				s.pass(5 * sec)
				s.handsOver(far)
				s.stays(far, 15*sec)
				s.isReplaced(far)
			})
		})
	}
}

// A crowd excuses a leader that has become slow under it, but not one that was far away before it led.
func TestScheduleFarLeaderOfACrowdGivesWay(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, wasFar := range []bool{true, false} {
		play(t, 3, func(s *schedule) {
			s.set(func(c *config.Config) { c.IdleTimeout = 5 * time.Minute })
			s.opens()
			far := s.others(s.leading())[0]
			if wasFar {
				s.growsTo(300*ms, far.lags)
			}
			s.pass(5 * sec)
			s.handsOver(far)
			s.crowd(far, 3001, false)
			if wasFar {
				s.stays(far, 10*sec)
				s.isReplaced(far)
			} else {
				s.growsTo(300*ms, far.lags)
				s.stays(far, 40*sec)
			}
		})
	}
}
