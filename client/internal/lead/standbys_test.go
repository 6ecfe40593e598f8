package lead

import (
	"hash/maphash"
	"testing"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/failure"
	"ticketing.internal/client/internal/requests"
	"ticketing.internal/lock"
	"ticketing.internal/wire"
)

// crowd runs candidates against the server's own lock manager, with the clock and the events of a simulation.
type crowd struct {
	*simulation
	manager   *lock.Manager
	lastOwner uint64
	answers   map[uint64]func(*lock.Reply) // by owner
}

// worker is a candidate on a machine of its own. Its work never ends.
type worker struct {
	*state
	session   lock.Session
	roundTrip time.Duration
	vanished  bool // It sends nothing more, and its connection stays open.
	tickAt    time.Duration
}

func newCrowd(t *testing.T, lease time.Duration) *crowd {
	c := &crowd{simulation: newSimulation(t, 1, 0, lease), answers: map[uint64]func(*lock.Reply){}}
	limits := lock.Limits{Keys: 2, Waiters: 10_000, WaitersPerKey: 10_000, InFlight: 1}
	c.manager = lock.NewManager(lock.Config{Limits: limits, Seed: maphash.MakeSeed(), Log: c, Sink: c})
	return c
}

func (c *crowd) Propose(lock.Time, *lock.Command) (lock.Verdict, wire.Busy) { return lock.ApplyNow, 0 }
func (c *crowd) Reply(_ lock.Session, r *lock.Reply)                        { c.answers[r.Owner](r) }
func (c *crowd) Ended(*lock.Ending)                                         {}
func (c *crowd) WrongRelease(lock.Session, bool)                            {}

// pass lets time pass. The manager's timers run every 10 ms.
func (c *crowd) pass(span time.Duration) {
	for end := c.now + span; c.now < end; {
		next := c.now + 10*time.Millisecond
		for len(c.events) > 0 && c.events[0].at <= next {
			e := c.events[0]
			c.events, c.now = c.events[1:], e.at
			e.run()
		}
		c.now = next
		now := lock.Time{Mono: int64(c.now)}
		c.manager.Tick(now, 1<<20)
		c.manager.EndBatch(now)
	}
}

func (c *crowd) addWorker(roundTrip time.Duration) *worker {
	w := &worker{state: newState("n", Forever, c.lease, c.now), roundTrip: roundTrip}
	w.session = c.manager.OpenSession(lock.Client{})
	c.step(w, w.tick)
	return w
}

// step gives w an input, and sends its requests.
func (c *crowd) step(w *worker, input func(now time.Duration)) {
	if w.vanished {
		return
	}
	input(c.now)
	for _, a := range w.takeActions() {
		switch a.op {
		case opCampaign, opExtend:
			c.askForKey(w, a)
		case opRelease, opReleaseCheck:
			c.giveKeyBack(w, a)
		}
	}
	if next := w.nextTick(); next != clock.Never && next != w.tickAt {
		w.tickAt = next
		c.after(max(0, next-c.now), func() { c.step(w, w.tick) })
	}
}

func (c *crowd) askForKey(w *worker, a action) {
	c.lastOwner++
	sentAt := c.now
	request := &wire.Request{
		Op: wire.OpAcquire, Owner: c.lastOwner, Key: []byte(a.key),
		Wait: uint32(a.wait.Milliseconds()), Lease: uint32(a.lease.Milliseconds()),
	}
	c.exchange(w, request, c.manager.Acquire, func(now time.Duration, r *lock.Reply) {
		millis := time.Duration(r.Millis) * time.Millisecond
		if r.Op != wire.OpGranted {
			w.refused(now, &requests.Refusal{Kind: failure.ErrTimeout, HolderLeft: millis}, false)
			return
		}
		held := new(requests.Held)
		grant := &held.Release.Grant
		grant.Key, grant.Owner, grant.Token = a.key, r.Owner, r.Token
		grant.Deadline = sentAt + millis + a.lease - (50*time.Millisecond + a.lease/100 + millis/1000)
		w.granted(now, held)
	})
}

func (c *crowd) giveKeyBack(w *worker, a action) {
	grant := &a.held.Release.Grant
	request := &wire.Request{Op: wire.OpRelease, Owner: grant.Owner, Token: grant.Token, Key: []byte(grant.Key)}
	c.exchange(w, request, c.manager.Release, func(now time.Duration, r *lock.Reply) {
		var err error
		if r.Op != wire.OpReleased {
			err = failure.ErrNotHeld
		}
		w.released(now, a, err)
	})
}

// exchange carries a request to a method of the manager, and the reply back to w.
func (c *crowd) exchange(
	w *worker, request *wire.Request,
	method func(lock.Time, lock.Session, *wire.Request), answer func(time.Duration, *lock.Reply),
) {
	c.answers[request.Owner] = func(scratch *lock.Reply) {
		reply := *scratch
		c.after(w.roundTrip/2, func() {
			c.step(w, func(now time.Duration) { answer(now, &reply) })
		})
	}
	c.after(w.roundTrip/2, func() {
		now := lock.Time{Mono: int64(c.now)}
		method(now, w.session, request)
		c.manager.EndBatch(now)
	})
}

func TestAThousandStandbysDoNotEndALead(t *testing.T) {
	for name, test := range map[string]struct {
		roundTrip time.Duration
		vanish    bool
	}{
		"they vanish":         {time.Millisecond, true},
		"they are 30 ms away": {30 * time.Millisecond, false},
	} {
		t.Run(name, func(t *testing.T) {
			for _, lease := range []time.Duration{15 * time.Second, MinLease} {
				c := newCrowd(t, lease)
				leader := c.addWorker(time.Millisecond)
				c.pass(100 * time.Millisecond)
				var standbys []*worker
				for range 1000 {
					standbys = append(standbys, c.addWorker(test.roundTrip))
				}
				c.pass(lease / 4)
				if queued := c.manager.Queued(); queued < 990 {
					t.Fatalf("only %d standbys wait", queued)
				}
				for _, w := range standbys {
					w.vanished = test.vanish
				}
				c.pass(time.Minute)
				if leader.phase != leading {
					t.Errorf("a lead of %v is lost: %v", lease, leader.loss)
				}
			}
		})
	}
}
