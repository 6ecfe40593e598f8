package lead

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/failure"
	"ticketing.internal/client/internal/lease"
	"ticketing.internal/client/internal/requests"
	"ticketing.internal/wire"
)

// simulation runs campaigns and tenures against one key of a plain server, in one goroutine and from a seed.
type simulation struct {
	*testing.T
	random  *rand.Rand
	latency time.Duration // A message takes between latency/2 and latency.
	lease   time.Duration

	// hidesShortLeases is a mutant: the clients take the short lease of a standby for a full one.
	hidesShortLeases bool

	now     time.Duration
	events  []event   // events is sorted by time, then by age.
	leaders []*member // leaders is in the order in which the tenures began.

	holder    uint64 // holder is the token of the grant that holds the key, or 0.
	expiry    time.Duration
	queue     []*acquire
	lastToken uint64
}

type event struct {
	at  time.Duration
	run func()
}

type acquire struct {
	from           *member
	sentAt, readAt time.Duration
}

// member is one call of Lead.
type member struct {
	terms       Terms
	work        time.Duration
	pausedUntil time.Duration // pausedUntil is clock.Never if the process was killed.

	campaign campaign
	token    uint64
	tenure   *tenure // tenure is nil until the campaign is won.
	began    time.Duration
}

func newSimulation(t *testing.T, seed uint64, latency, lease time.Duration) *simulation {
	return &simulation{T: t, random: rand.New(rand.NewPCG(seed, 1)), latency: latency, lease: lease, now: time.Hour}
}

func (s *simulation) upTo(d time.Duration) time.Duration {
	return time.Duration(s.random.Int64N(int64(d) + 1))
}

func (s *simulation) after(d time.Duration, run func()) {
	i, _ := slices.BinarySearchFunc(s.events, s.now+d+1, func(e event, at time.Duration) int {
		return cmp.Compare(e.at, at)
	})
	s.events = slices.Insert(s.events, i, event{s.now + d, run})
}

func (s *simulation) send(run func()) { s.after(s.latency-s.upTo(s.latency/2), run) }

// resume runs a step of m as soon as its process runs.
func (s *simulation) resume(m *member, run func()) {
	switch {
	case s.now >= m.pausedUntil:
		run()
	case m.pausedUntil != clock.Never:
		s.after(m.pausedUntil-s.now, func() { s.resume(m, run) })
	}
}

func (s *simulation) reply(m *member, run func()) { s.send(func() { s.resume(m, run) }) }

func (s *simulation) wakeAt(m *member, at time.Duration, run func()) {
	s.after(max(0, at-s.now), func() { s.resume(m, run) })
}

// run goes on until nothing is left to happen.
func (s *simulation) run() {
	for limit := s.now + time.Hour; len(s.events) > 0; {
		e := s.events[0]
		s.events, s.now = s.events[1:], e.at
		if s.now > limit {
			s.Fatalf("the clients are still busy after an hour, and %d have led", len(s.leaders))
		}
		e.run()
	}
}

func (s *simulation) add(start, wait, work time.Duration) *member {
	m := &member{terms: Terms{Name: "n", Wait: wait, Lease: s.lease}, work: work}
	s.wakeAt(m, s.now+start, func() {
		m.campaign = newCampaign(m.terms, s.now)
		s.stepCampaign(m)
	})
	return m
}

// stepCampaign does what Lead.Win does.
func (s *simulation) stepCampaign(m *member) {
	c := &m.campaign
	switch c.next {
	case stepAsk:
		wait, _ := c.ask(s.now)
		a := &acquire{from: m, sentAt: s.now}
		s.send(func() { s.enqueue(a, wait) })
	case stepExtend:
		s.extend(m, func(deadline time.Duration, err error) { s.answerCampaign(m, deadline, false, err) })
	case stepRelease:
		s.release(m, func(err error) {
			c.released(s.now, err)
			s.stepCampaign(m)
		})
	case stepRest:
		s.wakeAt(m, c.restUntil, func() {
			c.rested(s.now)
			s.stepCampaign(m)
		})
	case stepWon, stepFailed:
	}
}

func (s *simulation) answerCampaign(m *member, deadline time.Duration, isShort bool, err error) {
	if err != nil {
		m.campaign.refused(s.now, err, false)
	} else {
		m.campaign.granted(s.now, deadline, isShort)
	}
	if m.campaign.next != stepWon {
		s.stepCampaign(m)
		return
	}
	m.tenure, m.began = new(newTenure(m.terms, s.now, deadline)), s.now
	s.leaders = append(s.leaders, m)
	s.setAlarm(m)
	s.wakeAt(m, s.now+m.work, func() {
		if m.tenure.finish(s.now) {
			s.release(m, func(err error) { m.tenure.releaseFailed(s.now, err) })
		}
	})
}

// setAlarm does what Lead.settle and Lead.Wake do.
func (s *simulation) setAlarm(m *member) {
	t := m.tenure
	at := t.nextTick()
	if at == clock.Never {
		return
	}
	s.wakeAt(m, at, func() {
		if at != t.nextTick() { // A later alarm has replaced this one.
			return
		}
		switch t.tick(s.now) {
		case actionExtend:
			s.extend(m, func(deadline time.Duration, err error) {
				if err != nil {
					t.lose(s.now, lossOf(err))
				} else {
					t.extended(s.now, deadline)
				}
				s.setAlarm(m)
			})
		case actionRelease:
			s.release(m, func(error) {})
		case actionNone:
		}
		s.setAlarm(m)
	})
}

func (s *simulation) extend(m *member, answer func(deadline time.Duration, err error)) {
	sentAt, token := s.now, m.token
	s.send(func() {
		if s.holder != token {
			s.reply(m, func() { answer(0, &requests.Refusal{Kind: failure.ErrTimeout}) })
			return
		}
		s.hold(token, s.lease)
		s.reply(m, func() { answer(lease.Deadline(sentAt, s.now, 0, s.lease), nil) })
	})
}

func (s *simulation) release(m *member, answer func(error)) {
	token := m.token
	s.send(func() {
		err := failure.ErrNotHeld
		if s.holder == token {
			err = nil
			s.free()
		}
		s.reply(m, func() { answer(err) })
	})
}

func (s *simulation) enqueue(a *acquire, wait time.Duration) {
	a.readAt = s.now
	s.queue = append(s.queue, a)
	if s.holder == 0 {
		s.free()
		return
	}
	s.after(wait, func() {
		if i := slices.Index(s.queue, a); i >= 0 {
			s.queue = slices.Delete(s.queue, i, i+1)
			s.reply(a.from, func() { s.answerCampaign(a.from, 0, false, &requests.Refusal{Kind: failure.ErrTimeout}) })
		}
	})
}

// free takes the key from its holder, and grants it to the first waiter.
func (s *simulation) free() {
	s.holder = 0
	if len(s.queue) == 0 {
		return
	}
	a := s.queue[0]
	s.queue = s.queue[1:]
	s.lastToken++
	token, waited, granted := s.lastToken, s.now-a.readAt, s.lease
	isShort := waited >= wire.StandbyAfterMillis*time.Millisecond
	if isShort {
		granted = MinLease
	}
	s.hold(token, granted)
	if s.hidesShortLeases {
		isShort, granted = false, s.lease
	}
	s.reply(a.from, func() {
		a.from.token = token
		s.answerCampaign(a.from, lease.Deadline(a.sentAt, s.now, waited, granted), isShort, nil)
	})
}

func (s *simulation) hold(token uint64, lease time.Duration) {
	s.holder, s.expiry = token, s.now+lease
	s.after(lease, func() {
		if s.holder != 0 && s.now >= s.expiry {
			s.free()
		}
	})
}

// gaps returns the shortest and the longest time between two tenures. A deadline stays at the end of its tenure.
func (s *simulation) gaps() (shortest, longest time.Duration) {
	s.Helper()
	shortest = clock.Never
	for i, next := range s.leaders[1:] {
		last := s.leaders[i]
		if next.token <= last.token && !s.hidesShortLeases {
			s.Fatalf("token %d leads after token %d", next.token, last.token)
		}
		gap := next.began - last.tenure.deadline
		shortest, longest = min(shortest, gap), max(longest, gap)
	}
	return shortest, longest
}

// runWithPausesAndAKill lets six clients contend. Some have a limit or leave their lead, and the first is killed.
func (s *simulation) runWithPausesAndAKill() (survivors []*member) {
	var members []*member
	for i := range 6 {
		m := s.add(s.upTo(time.Second), Forever, s.upTo(3*s.lease))
		members = append(members, m)
		if i%3 == 1 {
			m.terms.Limit = time.Millisecond + s.upTo(2*s.lease)
		}
		if i%3 == 2 {
			s.wakeAt(m, s.now+s.upTo(6*s.lease), func() {
				if m.tenure != nil {
					m.tenure.leave(s.now)
					s.setAlarm(m)
				}
			})
		}
		for range 3 {
			s.after(s.upTo(6*s.lease), func() { m.pausedUntil = max(m.pausedUntil, s.now+s.upTo(2*s.lease)) })
		}
	}
	s.after(s.upTo(6*s.lease), func() { members[0].pausedUntil = clock.Never })
	s.run()
	return members[1:]
}

func TestTenuresNeverOverlapUnderPausesAndKills(t *testing.T) {
	losses := 0
	for seed := range uint64(500) {
		s := newSimulation(t, seed, time.Duration(1+seed%40)*time.Millisecond, time.Duration(3+seed%13)*time.Second)
		for i, m := range s.runWithPausesAndAKill() {
			if m.tenure == nil || m.tenure.phase < releasing {
				t.Fatalf("seed %d: client %d ends with the tenure %+v", seed, i+1, m.tenure)
			}
			if errors.Is(m.tenure.loss, errNotExtended) {
				losses++
			}
		}
		if gap, _ := s.gaps(); gap < 0 {
			t.Fatalf("seed %d: two clients lead for %v", seed, -gap)
		}
	}
	if losses == 0 {
		t.Error("no pause has cost a tenure")
	}
}

func TestTheSimulationFindsAClientThatTakesAShortLeaseForAFullOne(t *testing.T) {
	for seed := range uint64(20) {
		s := newSimulation(t, seed, time.Millisecond, 15*time.Second)
		s.hidesShortLeases = true
		s.runWithPausesAndAKill()
		if gap, _ := s.gaps(); gap < 0 {
			return
		}
	}
	t.Error("no two tenures have overlapped")
}

func TestALeadPassesOnInOrderWithoutALoss(t *testing.T) {
	const clients = 100
	for _, latency := range []time.Duration{10 * time.Millisecond, 600 * time.Millisecond} {
		s := newSimulation(t, 0, latency, 10*time.Second)
		members := []*member{s.add(0, Forever, 2*time.Minute)}
		for i := 1; i < clients; i++ {
			members = append(members, s.add(time.Duration(i)*time.Second, Forever, s.upTo(time.Second)))
		}
		s.run()
		if shortest, longest := s.gaps(); !slices.Equal(s.leaders, members) || shortest < 0 || longest > 4*latency {
			t.Errorf("latency %v: %d have led, with gaps of %v to %v", latency, len(s.leaders), shortest, longest)
		}
		if slices.ContainsFunc(s.leaders, func(m *member) bool { return m.tenure.loss != nil }) {
			t.Errorf("latency %v: a tenure was lost", latency)
		}
	}
}

func TestALeadWithoutAWaitHasOneWinner(t *testing.T) {
	for seed := range uint64(100) {
		s := newSimulation(t, seed, 10*time.Millisecond, 3*time.Second)
		var members []*member
		for range 5 {
			members = append(members, s.add(s.upTo(50*time.Millisecond), 0, 5*time.Second))
		}
		s.run()
		if len(s.leaders) != 1 || s.leaders[0].tenure.loss != nil {
			t.Fatalf("seed %d: %d have led, and the first ends with %v", seed, len(s.leaders), s.leaders[0].tenure.loss)
		}
		for _, m := range members {
			refusal, _ := errors.AsType[*requests.Refusal](m.campaign.err)
			if m.tenure == nil && (m.campaign.next != stepFailed || refusal.Kind != failure.ErrTimeout) {
				t.Fatalf("seed %d: a campaign ends as %+v", seed, m.campaign)
			}
		}
	}
}

func TestALeadEndsAtItsNextExtensionAfterAForcedRelease(t *testing.T) {
	for seed := range uint64(100) {
		s := newSimulation(t, seed, time.Millisecond, 6*time.Second)
		leader := s.add(0, Forever, time.Minute)
		for range seed % 3 {
			s.add(time.Second, Forever, 20*time.Second)
		}
		delay := 2*time.Second + s.upTo(10*time.Second)
		forcedAt := s.now + delay
		s.after(delay, s.free)
		s.run()
		if got := leader.tenure; !errors.Is(got.loss, errTakenAway) || got.deadline > forcedAt+s.lease/3 {
			t.Fatalf("seed %d: it leads for %v more, and ends with %v", seed, got.deadline-forcedAt, got.loss)
		}
	}
}
