//go:build unix

package simulation

import (
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/wire"
)

// simLead is the name of the lead whose two keys are all that the clients of TestSimLeads ask for.
const simLead = "n"

// What TestSimLeads must see.
const (
	leadIsForced       = "a key of a lead is released by force"
	leaderGoesFirst    = "a leader goes before a candidate"
	parkedAtFailover   = "a node with a parked queue stops serving"
	candidateAsksAgain = "a candidate is granted its key after a wait that has ended"
)

// TestSimLeads is TestSim, and for every fourth seed TestSimAlone, on both keys of one lead. The clients do not follow
// the rule of a lead, so they also reach the states that only a late or a forced release would cause.
func TestSimLeads(t *testing.T) {
	must := []string{leadIsForced, leaderGoesFirst, parkedAtFailover, candidateAsksAgain}
	simulate(t, runLeadSeed, 20, must)
}

func runLeadSeed(seed uint64, only []string, log io.Writer) (w *world, failure *simFailure) {
	w = newWorld(seed, log, func(r *rand.Rand) simOptions {
		o := drawSimOptions(r)
		o.leads, o.keys, o.bulk, o.burns, o.single = true, 2, 0, false, seed%4 == 0
		o.mostWait = simPick[uint32](r, 2000, 4000)
		return o
	})
	w.only, w.opt.exits = only, hasExits(seed)
	w.often("operator", 1, 0, 3*sec, 30*sec, w.forceLead)
	if w.opt.single {
		w.alone()
		return w, w.tell(w.liveAlone)
	}
	return w, w.tell(w.live)
}

// forceLead has one client release a key that another holds. The holder will release it too.
func (w *world) forceLead() {
	held := w.check.holders[w.key()]
	isHolder := func(c *simClient) bool { return slices.Contains(c.holds, held) }
	if w.healed || !slices.ContainsFunc(w.clients, isHolder) || held.ask == nil || held.ask.repeated {
		return
	}
	operator := simPick(w.rng, w.clients...)
	if k := operator.conn; operator.legacy || isHolder(operator) || k == nil || !k.open || k.exit != nil {
		return
	}
	w.cover[leadIsForced]++
	held.until = 0 // Nothing is promised to the holder any more.
	forced := *held
	operator.conn.send(operator.release(nil, &forced))
}

// isLeader reports whether an acquire goes before the candidates of a lead.
func (a *simAsk) isLeader() bool {
	return a.lease >= wire.MinLeadLeaseMillis && strings.HasPrefix(a.key, simLead+"#lead.")
}

func (a *simAsk) isCandidate() bool {
	return a.lease < wire.MinLeadLeaseMillis && a.key == wire.LeadKey(simLead, 0)
}

// lookAtLead checks a process of TestSimLeads. A queue is parked only briefly here, so it looks more often than others.
func (c *checks) lookAtLead(p *simProcess) {
	m := p.Engine.Manager
	if c.leadLooks++; c.leadLooks%32 == 0 {
		if err := m.CheckInvariants(); err != nil {
			c.w.fail("lock manager", "%v: %v", p, err)
		}
	}
	if p.parked && p.Member != nil && !p.serves() {
		c.w.cover[parkedAtFailover]++
	}
	isHeld := func(index int) bool { return m.Holder([]byte(wire.LeadKey(simLead, index))).Token != 0 }
	p.parked = m.Queued() > 0 && isHeld(1) && !isHeld(0) && slices.ContainsFunc(c.w.clients, func(c *simClient) bool {
		k := c.conn
		return k != nil && k.sock != nil && k.sock.p == p && slices.ContainsFunc(k.asks, (*simAsk).isCandidate)
	})
}

// The new cluster leader has not granted key 1, and parks the standbys behind it all the same.
func TestScheduleStandbysAreParkedAfterAFailover(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		key0, key1 := wire.LeadKey(simLead, 0), wire.LeadKey(simLead, 1)
		old := s.leading()
		held := s.gets(s.client(old), key1, 30_000)
		old.crashes()

		var standbys []*simAsk
		for range 3 {
			standbys = append(standbys, s.client(s.leading()).asks(key0, 60_000, wire.CandidateLeaseMillis))
			s.pass(10 * ms)
		}
		leader := s.client(s.leading())
		for _, key := range []string{key0, key1} {
			next := s.gets(leader, key, 30_000)
			s.gives(leader, held)
			held = next
		}
		s.pass(sec)
		s.check(standbys[0].answer == nil, "beside a leader, the first standby is answered %v", standbys[0].answer)

		s.gives(leader, held)
		for i, a := range standbys {
			want := held.token + 1 + uint64(i)
			r := s.answer(a)
			s.check(r.Token == want, "standby %d gets %v with token %d, want %d", i, r.Op, r.Token, want)
		}
	})
}
