//go:build unix

package simulation

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/server/internal/node/cluster"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

// wasReplaced reports whether an operator has given the machine's seat away, and its process has ended for that. A late
// newcomer can bring this about while the node waits to stop.
func (h *simHost) wasReplaced() bool {
	return h.retiring && strings.Contains(h.gone, "this node is retired")
}

// nextLives waits until the machines run processes that were started after those of before, as voters.
func (s *schedule) nextLives(before map[*simHost]int) {
	s.await("every machine runs another process, as a voter", 300*sec, func() string {
		for _, h := range s.hosts {
			if starts, runs := before[h]; runs && h.starts == starts && !h.wasReplaced() {
				return fmt.Sprintf("machine %d has not stopped", h.index+1)
			}
		}
		return s.world.whole()
	})
}

// Everybody is told to stop at the same moment, by a tool that restarts them all. The cluster outlives it, again and again, and so do its locks.
func TestScheduleAllRestartAtOnce(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			play(t, nodes, func(s *schedule) {
				s.opens()
				lock := s.gets(s.client(s.leading()), "job", 250_000)
				for range 3 {
					before := map[*simHost]int{}
					for _, h := range s.others() {
						before[h] = h.starts
						s.after(s.between(0, 3*ms), func() { h.stops(true) })
					}
					s.nextLives(before)
				}
				s.check(s.gives(s.client(s.leading()), lock) == wire.OpReleased, "the lock is lost")
			})
		})
	}
}

// The patience is for one other node at a time: whenever one is back it counts anew.
func TestSchedulePatienceCountsAnew(t *testing.T) {
	t.Parallel()
	play(t, 5, func(s *schedule) {
		for _, h := range s.hosts {
			h.patience = 4 * time.Second // A node asks every second, and takes up to 2 s to restart before it rejoins.
		}
		s.opens()
		before, began := map[*simHost]int{}, s.now
		for _, h := range s.others() {
			before[h] = h.starts
			h.stops(true)
		}
		s.nextLives(before)
		s.check(s.now-began > 4*sec, "all are back after %d ms: then this says nothing", (s.now-began)/ms)
		for h := range before {
			s.check(!h.says("stops without permission"), "machine %d has lost its patience", h.index+1)
		}
	})
}

// A node that was told to stop serves on while another one is away, and stops once it is back.
func TestScheduleStopWaitsForACrashedNode(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		others := s.others(s.leading())
		others[0].crashes()
		others[1].stops(false)
		s.pass(60 * sec)
		s.check(others[1].running != nil && !others[1].running.Draining(), "it stops though another node is away")
		s.check(others[1].says("there is no majority: wait until it is back"), "it does not say whom it waits for")
		others[0].start()
		s.until("it stops", func() bool { return others[1].running == nil })
	})
}

// Another node crashes while the one that has its yes waits for a client to give a lock back. It asks once more, and stays.
func TestScheduleCrashWhileAnotherDrains(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		told := s.leading()
		s.gets(s.client(told), "job", 250_000)
		told.stops(false)
		s.until("it drains", func() bool { return told.running.StopStep == engine.StopDraining })
		third := s.others(told, s.leading())[0]
		third.crashes()
		s.pass(30 * sec)
		s.check(told.running != nil && told.running.StopStep == engine.StopAskingAgain, "it stops though another node has crashed meanwhile")
		third.start()
		s.until("it stops", func() bool { return told.running == nil })
	})
}

// Two nodes have drained, each by the yes of another leader, when the third crashes. They let it in again, and then stop in turn.
func TestScheduleTwoHaveDrained(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opt.latency = 20 * ms
		s.opens()
		before := map[*simHost]int{}
		for _, h := range s.others() {
			before[h] = h.starts
		}
		third := s.others(s.leading())[0]
		third.crashes()
		for _, h := range s.others() {
			p := h.running
			p.restarts = true
			p.do(func() { p.Batch(p.Drain) })
		}
		s.pass(3 * sec)
		third.start()
		s.await("the third is back", 30*sec, func() string { return string(third.unready()) })
		s.nextLives(before)
	})
}

// Nobody waits for ever: after its patience, without a leader, and at another signal a node stops, and says what that means.
func TestScheduleStopsWithoutPermission(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]func(s *schedule, told, away *simHost){
		"another signal": func(s *schedule, told, away *simHost) {
			told.stops(false)
			s.pass(5 * sec)
			s.check(told.running != nil, "it does not wait")
			told.stops(false)
			s.until("it stops", func() bool { return told.running == nil })
			s.check(told.says("another signal has come"), "it does not say why")
		},
		"patience": func(s *schedule, told, away *simHost) {
			told.stops(false)
			s.pass(295 * sec)
			s.check(told.running != nil, "its patience is over too early")
			s.pass(10 * sec)
			s.check(told.running == nil, "it waits for ever")
			s.check(told.says("it was not its turn for 5m0s"), "it does not say why")
		},
		"no leader": func(s *schedule, told, away *simHost) {
			s.others(told)[0].crashes()
			told.stops(false)
			s.pass(9 * sec)
			s.check(told.running != nil, "it does not wait for a leader")
			s.pass(5 * sec)
			s.check(told.running == nil, "it waits for ever")
			s.check(told.says("there is no leader to ask"), "it does not say why")
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 3, func(s *schedule) {
				s.opens()
				away := s.others(s.leading())[0]
				away.crashes()
				told := s.others(s.leading())[0]
				story(s, told, away)
				s.check(told.says("if that leaves no majority, no locks are granted"), "it does not say what that means")
			})
		})
	}
}

// `ticketing cluster can-stop --all`: the end of a cluster on purpose.
func TestScheduleEverybodyStops(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		all := s.others()
		tell := func(request wire.ControlRequest, shown bool) {
			request.Kind = wire.ControlCanStop
			for _, h := range all {
				s.check(s.asks(h, &request).Code == wire.ControlDone, "refused")
				var st nodestatus.Status
				s.check(json.Unmarshal(s.asks(h, &wire.ControlRequest{Kind: wire.ControlStatus}).Data, &st) == nil, "no status")
				s.check((st.AllMayStopUntil != nil) == shown, "the status says %v", st.AllMayStopUntil)
			}
		}
		tell(wire.ControlRequest{Everybody: true}, true)
		s.pass(601 * sec)
		tell(wire.ControlRequest{AskAgain: true}, false) // the time is over: nothing is taken back
		tell(wire.ControlRequest{Everybody: true}, true)
		tell(wire.ControlRequest{AskAgain: true}, false)
		for _, h := range all {
			s.check(h.says("can-stop --all --cancel"), "it does not say that all may stop")
			s.check(h.says("has cancelled `can-stop --all`"), "it does not say that it asks again")
			h.stops(false)
		}
		s.pass(60 * sec)
		s.check(len(s.others()) == 2, "%d nodes run: want those that wait for their turn", len(s.others()))
		for _, h := range s.others() {
			lines := h.count("waiting to stop")
			s.check(lines > 0 && lines <= 6, "machine %d says %d times in a minute that it waits to stop", h.index+1, lines)
			tell := wire.ControlRequest{Kind: wire.ControlCanStop, Everybody: true}
			s.check(s.asks(h, &tell).Code == wire.ControlDone, "refused")
		}
		s.pass(2 * sec)
		s.check(len(s.others()) == 0, "somebody still runs")
	})
}

// Two operators go from machine to machine, each with a loop over `can-stop --seat`, and the machines go down two seconds after the yes.
func TestScheduleTwoOperatorsWithLoops(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			play(t, nodes, func(s *schedule) {
				s.opens()
				before, done := map[*simHost]int{}, 0
				for _, h := range s.others() {
					before[h] = h.starts
				}
				var next func(operator, seat int)
				next = func(operator, seat int) {
					if seat < 1 || seat > nodes {
						done++
						return
					}
					again := func() { s.after(sec, func() { next(operator, seat) }) }
					l := s.leader()
					if l == nil {
						again()
						return
					}
					answered := false
					s.after(5*sec, func() {
						if !answered {
							answered = true
							again()
						}
					})
					l.do(func() {
						l.control(&wire.ControlRequest{Kind: wire.ControlCanStop, Seat: uint8(seat), TakeTurn: true}, func(r *wire.ControlReply) {
							if answered {
								return
							}
							answered = true
							if r.Code != wire.ControlDone {
								again()
								return
							}
							s.after(2*sec, func() {
								switch h := s.hosts[seat-1]; {
								case h.running == nil: // the other operator has just done it
								case (seat+int(s.seed))%2 == 0:
									h.stops(true)
								default: // the machine is switched off before its service has ended
									h.vanishes()
									s.after(s.between(sec, 20*sec), h.start)
								}
								next(operator, seat+1-2*operator)
							})
						})
					})
				}
				next(0, 1)
				next(1, nodes)
				s.await("both operators are done", 600*sec, func() string { return map[bool]string{false: "not yet"}[done == 2] })
				s.nextLives(before)
			})
		})
	}
}

// heldAnswers is a link whose answers to this node's questions come when the story wants them to.
type heldAnswers struct {
	cluster.Link
	p    *simProcess
	held []func()
}

func (l *heldAnswers) Query(now lock.Time, addr string, request *wire.ControlRequest, patience time.Duration, answer func(lock.Time, *wire.ControlReply, error)) {
	l.Link.Query(now, addr, request, patience, func(_ lock.Time, reply *wire.ControlReply, err error) {
		l.held = append(l.held, func() { l.p.Batch(func(now lock.Time) { answer(now, reply, err) }) })
	})
}

// A yes holds as long as the leader that gave it leads: the next one may have let somebody else go.
func TestScheduleYesOfAnEarlierLeader(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		first := s.leading()
		told := s.others(first)[0]
		answers := &heldAnswers{Link: told.running.Member.Link, p: told.running}
		told.running.Member.Link = answers
		told.stops(false)
		s.until("the first leader has answered", func() bool { return len(answers.held) == 1 })

		s.check(s.asks(first, &wire.ControlRequest{Kind: wire.ControlTransfer, Seat: uint8(s.others(first, told)[0].seat)}).Code == wire.ControlDone, "no transfer")
		s.until("the next leader has answered", func() bool { return len(answers.held) == 2 })
		told.running.do(answers.held[0])
		s.pass(100 * ms)
		s.check(told.running.StopStep == engine.StopAsking, "it takes the yes of a leader whose term is over")
		next := 1
		for ; told.running.StopStep == engine.StopAsking; next++ { // a new leader says no until its first commit
			s.check(next <= 2, "the present leader's answers do not let it drain")
			told.running.do(answers.held[next])
			s.until("it has asked again", func() bool { return len(answers.held) > next+1 })
		}
		s.check(told.running.StopStep == engine.StopAskingAgain, "it does not ask once more")
		told.running.do(answers.held[next])
		s.until("it stops", func() bool { return told.running == nil })
	})
}

// Operators wait for the turn of the other seats while the leader, whose turn it is, is told to stop. It goes at once: nobody else can before it.
func TestScheduleLeaderWithItsTurnGoes(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		takes := func(h *simHost) wire.ControlStatusCode {
			return s.asks(s.leading(), &wire.ControlRequest{Kind: wire.ControlCanStop, Seat: uint8(h.seat), TakeTurn: true}).Code
		}
		s.check(takes(leader) == wire.ControlDone, "the leader's machine may not stop")
		others := s.others(leader)
		leader.stops(false)
		for began := s.now; leader.running != nil; s.pass(200 * ms) {
			s.check(s.now-began < 20*sec, "the leader waits for others, who wait for it")
			for _, other := range others {
				takes(other)
			}
		}
	})
}

// Whose turn it is outlives the leader that said so: the operator's machine may go down at any moment, and its node cannot ask the next one.
func TestScheduleTurnOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	for _, whose := range []string{"a follower", "the leader"} {
		t.Run(whose, func(t *testing.T) {
			play(t, 3, func(s *schedule) {
				s.opens()
				takes := func(h *simHost) *wire.ControlReply {
					return s.asks(s.leading(), &wire.ControlRequest{Kind: wire.ControlCanStop, Seat: uint8(h.seat), TakeTurn: true})
				}
				first := s.leading()
				one := first
				if whose == "a follower" {
					one = s.others(first)[s.seed%2]
				}
				s.check(takes(one).Code == wire.ControlDone, "it may not stop")
				first.pauses(3 * sec)
				s.until("another node leads", func() bool { return s.leading() != first })
				s.pass(5 * sec)
				for _, other := range s.others(one) {
					s.check(takes(other).Code != wire.ControlDone, "two machines may go down at the same moment")
				}
				one.vanishes()
				s.pass(5 * sec)
				one.start()
				s.whole()
				s.check(takes(s.others(one)[0]).Code == wire.ControlDone, "nobody may stop any more")
			})
		})
	}
}

// A yes that the node itself has not heard of is none: the next leader could not know.
func TestScheduleTurnThatItsNodeDidNotHear(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		one := s.others(leader)[0]
		link := &lostQuestions{leader.running.Member.Link, leader.running}
		leader.running.Member.Link = link
		ask := &wire.ControlRequest{Kind: wire.ControlCanStop, Seat: uint8(one.seat), TakeTurn: true}
		s.check(s.asks(leader, ask).Code == wire.ControlRejected, "yes, and its node does not know")
		leader.running.Member.Link = link.Link
		s.check(s.asks(leader, ask).Code == wire.ControlDone, "it may never stop")
	})
}

// lostQuestions is a link on which this node's questions are lost.
type lostQuestions struct {
	cluster.Link
	p *simProcess
}

func (l *lostQuestions) Query(_ lock.Time, _ string, _ *wire.ControlRequest, _ time.Duration, answer func(lock.Time, *wire.ControlReply, error)) {
	l.p.after(0, func() { l.p.Batch(func(now lock.Time) { answer(now, nil, peer.ErrRequestSent) }) })
}

// A voter that has crashed a moment ago is not counted among those that stay, though the leader has heard it just before.
func TestScheduleYesCountsOnlyWhoAnswersIt(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		both := s.others(s.leading())
		both[0].vanishes()
		s.pass(ms)
		both[1].stops(false)
		s.pass(5 * sec)
		s.check(both[1].running != nil, "it has stopped, and the leader is alone")
		both[0].start()
		s.until("it stops when the other is back", func() bool { return both[1].running == nil })
	})
}

// A yes that comes late is void, though the same leader leads: another node may have crashed since.
func TestScheduleYesThatComesLate(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		followers := s.others(s.leading())
		told := followers[0]
		answers := &heldAnswers{Link: told.running.Member.Link, p: told.running}
		told.running.Member.Link = answers
		told.stops(false)
		s.until("the leader has answered", func() bool { return len(answers.held) == 1 })
		followers[1].crashes()
		s.pass(3100 * ms)
		told.running.do(answers.held[0])
		s.pass(100 * ms)
		s.check(told.running.StopStep == engine.StopAsking, "it takes a yes that is more than 3 s old")
	})
}

// `ticketing cluster can-stop --all` holds for 10 minutes. A reboot after that does not end the cluster.
func TestScheduleEverybodyMayStopForTenMinutes(t *testing.T) {
	t.Parallel()
	for seconds, left := range map[int64]int{590: 0, 601: 2} {
		play(t, 3, func(s *schedule) {
			s.opens()
			for _, h := range s.others() {
				s.asks(h, &wire.ControlRequest{Kind: wire.ControlCanStop, Everybody: true})
				h.monoBase += seconds * sec
			}
			s.pass(sec)
			s.tellsAllToStop(false)
			s.pass(5 * sec)
			s.check(len(s.others()) == left, "after %d s, %d nodes wait for their turn", seconds, len(s.others()))
		})
	}
}

// One machine does not come back, and the others are rebooted all the same. They give up waiting, and the cluster comes
// back by itself in the designed time.
func TestScheduleGivingUpTheWaitCostsOneRefounding(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for name, limit := range map[string]int64{"both are told": 75 * sec, "one is told": 105 * sec} {
		t.Run(name, func(t *testing.T) {
			playSeeds(t, 3, 1, func(s *schedule) {
				hold := s.opensMarked()
				s.others(s.leading())[0].vanishes()
				told := s.others(s.leading())[0]
				told.stops(true)
				if name == "both are told" {
					s.leading().stops(true)
				}
				s.pass(299 * sec)
				s.check(told.starts == 1 && told.says("can-stop --all"), "it does not wait, and say how to end that")
				s.pass(5 * sec)
				s.check(told.starts > 1, "it still waits")
				explains := func(line string) bool {
					_, why, gaveUp := strings.Cut(line, "stops without permission")
					return gaveUp && strings.Contains(why, "no majority: wait")
				}
				s.check(slices.ContainsFunc(told.said, explains), "its last words do not say what it has waited for")
				s.grantsWithin(limit, hold)
			})
		})
	}
}
