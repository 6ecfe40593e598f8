//go:build unix

package simulation

// However many clients a node has, Raft gets its turn in time. So a turn of a loop makes system calls for a bounded
// number of connections. Every turn of every run is checked for that, and these schedules bring the crowds.

import (
	"slices"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/lock"
	"ticketing.internal/server/config"
	"ticketing.internal/wire"
)

const (
	// simMostReady is how many ready sockets a turn is told of, as with epoll. Those of other nodes come last.
	simMostReady = 256
	// simMostServed is for how many clients a turn may make system calls, beside those that it has read.
	simMostServed = 256 + 64
	// simCrowd is a number of clients that gives each of two loops more than simMostServed.
	simCrowd = 800
)

// simWork counts the clients for which a turn makes system calls without having read from them.
type simWork struct {
	turn   int
	served int
}

func (w *simWork) beginTurn() {
	w.turn++
	w.served = 0
}

func (w *simWork) noteRead(s *simSocket) { s.lastTurn = w.turn }

func (w *simWork) noteCall(s *simSocket) {
	if s.lastTurn != w.turn {
		s.lastTurn = w.turn
		w.served++
	}
}

// checkWork checks the turn that has just ended.
func (p *simProcess) checkWork() {
	if p.work.served > simMostServed {
		p.w.fail("turn", "%v has made system calls for %d clients in one turn", p, p.work.served)
	}
}

// crowd connects so many quiet clients to a machine, a hundred at a time, and returns their connections.
func (s *schedule) crowd(h *simHost, size int, legacy bool) (crowd []*simConn) {
	s.crowded = true
	for len(crowd) < size {
		for range min(100, size-len(crowd)) {
			c := newSimClient(s.world, h.index)
			c.quiet, c.legacy, c.stays = true, legacy, true
			c.connect()
			crowd = append(crowd, c.conn)
		}
		s.pass(20 * ms)
	}
	s.all(crowd, "is connected", func(k *simConn) bool { return k.open })
	return crowd
}

// all waits for 100 ms at most until something is true of a whole crowd. A loop that slept while it has work left
// would take longer.
func (s *schedule) all(crowd []*simConn, what string, is func(*simConn) bool) {
	s.await("each of the crowd "+what, 100*ms, func() string {
		if slices.ContainsFunc(crowd, func(k *simConn) bool { return !is(k) }) {
			return "not yet"
		}
		return ""
	})
}

// waitsInLine has each of a crowd wait for a key that is held, and returns their acquires.
func (s *schedule) waitsInLine(crowd []*simConn, key string) map[*simConn]*simAsk {
	asks := map[*simConn]*simAsk{}
	for _, k := range crowd {
		asks[k] = k.c.asks(key, 60_000, 1000)
	}
	s.until("the crowd waits", func() bool { return s.leader().Manager.Queued() == len(crowd) })
	return asks
}

func (a *simAsk) isRefused(code wire.Busy) bool {
	return a.answer != nil && a.answer.Op == wire.OpBusy && wire.Busy(a.answer.Code) == code
}

func hasEnded(k *simConn) bool { return k.ended }

func TestScheduleCrowdHearsOfTheNextLeader(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		killed := s.leading()
		crowd := s.crowd(s.others(killed)[0], simCrowd, false)
		killed.crashes()
		next := s.leading()
		s.all(crowd, "knows the next leader", func(k *simConn) bool {
			return k.moving && k.c.target == next.index || !k.moving && k.sock.p.h == next
		})
	})
}

// Each client checks that it has had a hint before it is told not_leader.
func TestScheduleCrowdOfWaitersIsSentToTheNextLeader(t *testing.T) {
	t.Parallel()
	for _, loops := range []int{1, 2} {
		play(t, 3, func(s *schedule) {
			s.opt.loops = loops
			s.opens()
			old := s.leading()
			s.gets(s.client(old), "job", 30_000)
			crowd := s.crowd(old, simCrowd, false)
			asks := s.waitsInLine(crowd, "job")
			s.handsOver(s.others(old)[0])
			s.all(crowd, "is sent away", func(k *simConn) bool { return asks[k].isRefused(wire.BusyNotLeader) })
		})
	}
}

// The sessions all end in one batch, although their connections are closed in several turns.
func TestScheduleCrowdLosesItsSecret(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opt.loops = 1
		s.opens()
		leader := s.leading()
		p := leader.running
		s.gets(s.client(leader), "job", 30_000)
		crowd := s.crowd(leader, simCrowd, false)
		s.waitsInLine(crowd, "job")

		p.Batch(func(lock.Time) { p.Accept(auth.NewTokens([]byte("another"))) })
		for end := s.now + 10*sec; p.Manager.Queued() == len(crowd); {
			s.check(s.now < end, "the crowd is served without a secret")
			s.step()
		}
		s.check(p.Manager.Queued() == 0, "%d waiters have outlived the first ones", p.Manager.Queued())

		granted, open := p.Manager.LastToken(), 0
		for _, k := range crowd {
			if !k.sock.closed {
				k.sock.in = k.c.acquire(k.sock.in, simOwnKey, 0, 1000)
				open++
			}
		}
		s.check(open > 0, "no connection waits to be closed, so this story shows nothing")
		s.all(crowd, "is closed", hasEnded)
		s.check(p.Manager.LastToken() == granted, "a request was served after the end of its session")
	})
}

// step lets the next event happen.
func (s *schedule) step() {
	e := s.queue.pop()
	s.now = max(s.now, e.at)
	e.do()
}

// Nobody holds a key, so the server ends right after its drain has begun, while most replies are still unwritten.
func TestScheduleCrowdIsToldOfAStop(t *testing.T) {
	t.Parallel()
	play(t, 1, func(s *schedule) {
		s.opt.loops = 1
		s.opens()
		server := s.leading()
		holder := s.client(server)
		s.gets(holder, "job", 30_000)
		holder.conn.hangUp(false)
		crowd := s.crowd(server, simCrowd, false)
		asks := s.waitsInLine(crowd, "job")
		server.stops(false)
		s.all(crowd, "is told of the stop", func(k *simConn) bool { return asks[k].isRefused(wire.BusyShuttingDown) })
		s.all(crowd, "is closed", hasEnded)
	})
}

func TestScheduleCrowdLeavesASurvivor(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opensMarked()
		survivor := s.others(s.leading())[0]
		for _, h := range s.others(survivor) {
			h.vanishes()
		}
		s.pass(25 * sec) // After this wait, no idle timeout comes first.
		crowd := s.crowd(survivor, simCrowd, false)
		s.until("the first client is sent away", func() bool { return slices.ContainsFunc(crowd, hasEnded) })
		s.all(crowd, "is closed", hasEnded)
	})
}

// After a stall, the time limits of all connections are over together: the silence of v1, and the keep-alives of v0.
func TestScheduleTimeLimitsOfACrowdEndTogether(t *testing.T) {
	t.Parallel()
	play(t, 1, func(s *schedule) {
		s.opt.loops = 1
		s.set(func(c *config.Config) { c.IdleTimeout = 20 * time.Second })
		s.opens()
		server := s.leading()
		silent, old := s.crowd(server, simCrowd/2, false), s.crowd(server, simCrowd/2, true)
		server.pauses(30 * sec)
		s.pass(30 * sec)
		woke := s.now
		s.until("the first client is closed", func() bool { return slices.ContainsFunc(silent, hasEnded) })
		s.all(silent, "is closed", hasEnded)
		s.all(old, "gets a keep-alive", func(k *simConn) bool { return !k.ended && k.atClient > woke })
	})
}

// More clients have something to say than a turn is told of, so the sockets of other nodes are never reported.
func TestScheduleBusyCrowdDoesNotHideOtherNodes(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opt.loops = 1
		s.opens()
		leader := s.leading()
		term, c := leader.running.term(), s.client(leader)
		crowd := s.crowd(leader, 2*simMostReady, false)
		ping := wire.AppendRequest(nil, &wire.Request{Op: wire.OpPing, Owner: 7})
		for _, k := range crowd {
			k.c.mute = true
		}
		s.reading = int64(200 * time.Microsecond) // This makes a turn take some milliseconds.
		ask := c.asks("job", 0, 30_000)
		for end := s.now + sec; s.now < end; s.step() {
			if len(crowd[0].sock.in) > 0 { // The leader has not read the last pings yet.
				continue
			}
			for _, k := range crowd {
				k.sock.in = append(k.sock.in[:0], ping...)
			}
			leader.running.loops[0].plan(1)
		}
		s.check(ask.answer != nil && ask.answer.Op == wire.OpGranted, "the acquire is answered %v", ask.answer)
		s.check(s.leading() == leader && leader.running.term() == term, "the crowd has caused an election")
	})
}
