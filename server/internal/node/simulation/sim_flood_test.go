//go:build unix

package simulation

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/config"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/wire"
)

// set changes the environment of all processes to come.
func (s *schedule) set(change func(*config.Config)) {
	for _, h := range s.hosts {
		h.sets = change
	}
}

// Answers to a client of v0 that wait behind an older one are few at a time, over all connections. What it was not told before it was sent
// elsewhere is not counted any more.
func TestScheduleLateAnswersOfV0(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.set(func(c *config.Config) { c.MaxWaiters = 20 })
		s.opens()
		leader := s.leading()
		s.gets(s.client(leader), "job", 250_000)
		c := s.legacyClient(leader)
		asks := func(late int) {
			b := c.askLegacy(nil, "job", 60, 1)
			for range late {
				b = c.askLegacy(b, "job", 60, 0) // refused, which the client hears in its turn
			}
			c.conn.send(b)
			s.pass(20 * ms)
		}
		asks(15)
		other := s.others(leader)[0]
		s.handsOver(other)
		s.handsOver(leader)
		asks(15)
		s.check(c.conn != nil, "a client is closed for what was counted before it was sent elsewhere")
		asks(15)
		s.check(c.conn == nil, "30 answers wait, and 20 may")
	})
}

// A token that is taken out of the list ends the connections that have proved it, whatever is on its way from them.
func TestScheduleTokenIsTakenAway(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		s.gets(s.client(leader), "job", 250_000)
		c := s.client(leader)
		for _, l := range leader.running.loops { // the machine is busy
			l.loop.Wake = func() { l.plan(5 * ms) }
		}
		for range 2 { // the second reload changes nothing
			leader.running.Batch(func(lock.Time) { leader.running.Accept(auth.NewTokens([]byte("another"))) })
			s.pass(2450 * ms)
		}
		s.check(c.conn != nil, "it had no time for another token")
		for end := s.now + 2*sec; c.conn != nil && s.now < end; s.pass(ms) {
			c.asks("job", 60_000, 1000)
		}
		s.check(c.conn == nil, "it is served without a token")
		err := leader.running.Manager.CheckInvariants()
		s.check(err == nil, "what it had sent has damaged the lock table: %v", err)
	})
}

// Somebody opens connections and says nothing. Others are served all the same.
func TestScheduleHalfOpenClients(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.set(func(c *config.Config) { c.MaxConnections = 40 })
		s.opens()
		leader := s.leading()
		mute := newSimClient(s.world, leader.index)
		mute.mute = true
		for range 100 {
			mute.connect()
		}
		s.pass(10 * ms)
		c := newSimClient(s.world, leader.index)
		c.quiet = true
		c.connect()
		s.pass(10 * ms)
		s.check(c.conn != nil && c.conn.open, "a client is kept out")
	})
}

// Somebody does the same to the peer ports. From one address it keeps nobody out, and from many no member.
func TestScheduleHalfOpenNodes(t *testing.T) {
	t.Parallel()
	for _, many := range []bool{false, true} {
		t.Run(fmt.Sprintf("many addresses: %v", many), func(t *testing.T) {
			play(t, 3, func(s *schedule) {
				s.opens()
				old, spare := s.others(s.leading())[0], s.hosts[3]
				old.retiring = true
				var prepared *wire.ControlReply
				if !many {
					prepared = s.prepares(old.seat, spare, 60_000)
				} else {
					old.crashes()
				}
				for _, h := range s.others() {
					h.running.Batch(func(now lock.Time) {
						for i := range 200 {
							from := netip.AddrFrom4([4]byte{10, 9, 0, 1})
							if many {
								from = netip.AddrFrom4([4]byte{10, 9, 1, byte(i)})
							}
							h.running.Member.Transport.Accept(now, netip.AddrPortFrom(from, uint16(i)), func() {})
						}
					})
				}
				if many {
					old.start()
				} else {
					spare.joins(prepared)
				}
				s.await("who wants to join is let in", 4*sec, func() string {
					if !many && spare.unready() != "" || many && old.unready() != "" {
						return s.describe()
					}
					return ""
				})
			})
		})
	}
}

// simStranger has the cluster secret and is no member.
type simStranger struct {
	peer.Driver
	identity peer.Identity
}

func (d *simStranger) Identity(raft.Member) peer.Identity       { return d.identity }
func (d *simStranger) Admit(*peer.Introduction) peer.Refusal    { return peer.Refusal{} }
func (d *simStranger) Connected(*peer.Introduction)             {}
func (d *simStranger) Refused(*peer.Introduction, peer.Refusal) {}

// Whoever has the cluster secret cannot take a node's descriptors: few connections of processes that are no members are let in.
func TestScheduleStrangersWithTheSecret(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		from := s.others(leader)[0].running
		var strangers []*peer.Transport
		from.Batch(func(now lock.Time) {
			for i := range 40 {
				self := raft.Member{NodeID: raft.NodeID(1000 + i), Incarnation: raft.Incarnation{1, byte(i)}}
				driver := &simStranger{identity: peer.Identity{Domain: s.domain, Self: self}}
				other := peer.New(driver, s.secrets, slog.New(simLog{p: from}), rand.New(rand.NewPCG(s.seed, uint64(i))))
				other.Use(simNet{from}, &from.loops[0].loop.Peers, false)
				other.SetTargets(self, []peer.Target{{Addr: leader.peerAddr}})
				other.Step(now)
				strangers = append(strangers, other)
			}
		})
		for range 1000 {
			for _, other := range strangers {
				other.Flush()
			}
			s.pass(ms / 10)
		}
		let := 0
		for _, w := range leader.running.open {
			if !w.dialled && !w.closed && w.other.p == from {
				let++
			}
		}
		s.check(let > 10 && let < 20, "%d connections of one machine are let in", let)
	})
}

// A client that gives back what nobody holds cannot fill the server's memory, while a majority is out of reach.
func TestScheduleReleasesWithoutNumber(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		c := s.client(leader)
		s.stall(leader, func() {
			var b []byte
			for i := range 8300 {
				h := &simHold{key: "job", owner: uint64(i + 1), token: 1 << 60}
				c.conn.releases = append(c.conn.releases, h)
				b = wire.AppendRequest(b, &wire.Request{Op: wire.OpRelease, Owner: h.owner, Token: h.token, Key: []byte(h.key)})
			}
			c.conn.send(b)
			s.pass(20 * ms)
			s.check(len(c.conn.releases) < 8300, "all of them wait")
		})
		s.until("all are answered", func() bool { return len(c.conn.releases) == 0 })
	})
}

// flood is what a client sends that has always something to send: acquires of keys that nobody holds.
type flood struct {
	frame []byte
	owner uint64
}

func newFlood() *flood {
	return &flood{frame: wire.AppendRequest(nil, &wire.Request{Op: wire.OpAcquire, Key: bytes.Repeat([]byte("k"), 128), Lease: 1000})}
}

// read fills b with whole requests.
func (f *flood) read(b []byte) (n int) {
	for ; len(b)-n >= len(f.frame); n += len(f.frame) {
		f.owner++
		request := b[n : n+copy(b[n:], f.frame)]
		binary.BigEndian.PutUint64(request[8:], f.owner)
		for i := range 16 {
			request[wire.HeaderSize+i] = 'a' + byte(f.owner>>(4*i)&15)
		}
	}
	return n
}

// More acquires come than a cluster can record. Who gives a lock back is heard nevertheless, and a lease that has ended goes to who waits for it.
func TestScheduleOverload(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opt.logMemory, s.opt.latency, s.opt.jitter = 64<<10, 20*ms, 0
		s.opens()
		leader := s.leading()
		c := s.client(leader)
		long := strings.Repeat("l", 127) // no shorter command finds room where theirs do not
		lock, job := s.gets(c, long+"1", 30_000), s.gets(c, long+"2", 1000)
		waits := c.asks(job.key, 5000, 1000)
		busy := s.client(leader)
		s.run(job.until - 100*ms)
		s.reading = int64(300 * time.Microsecond)
		busy.conn.sock.flood, busy.mute = newFlood(), true
		busy.conn.sock.p.loops[busy.conn.sock.loop].plan(1)
		s.pass(50 * ms)
		s.check(s.gives(c, lock) == wire.OpReleased, "the release is answered %v", lock.answer)
		s.run(job.until + 200*ms)
		s.check(waits.answer != nil && waits.answer.Op == wire.OpGranted, "the lease has ended, and who waits is answered %v", waits.answer)
		busy.conn.sock.flood = nil
	})
}

// Somebody guesses at the lock of somebody else. It stays held, and the log says who it was.
func TestScheduleGuesses(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		lock, guesser := s.gets(s.client(leader), "job", 30_000), s.client(leader)
		for owner := range uint64(20) {
			guess := &simHold{key: "job", owner: owner + 100, token: lock.token}
			s.check(s.gives(guesser, guess) == wire.OpNotHeld, "a guess is answered %v", guess.answer)
		}
		s.pass(sec)
		s.check(leader.says("tried to release locks that others hold"), "the log does not say it")
	})
}
