package interop

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"ticketing.internal/wire"
)

const (
	leadKey0, leadKey1 = "n#lead.0", "n#lead.1"

	candidateMillis = 1000 // This is the lease of the key that a candidate waits for.
	leaderSeconds   = 9    // With this lease a leader changes keys every 3 s, and has 6 s to spare.
)

// refusesLead reports whether the client takes the line `lead` for nonsense. A client need not lead.
func refusesLead(tr *trial) bool {
	tr.start(tr.host())
	tr.lead("0")
	words := tr.hear(testTime).words
	return len(words) > 1 && words[0] == "-" && words[1] == "invalid"
}

// leadStep is what an acquire of a lead is for.
type leadStep int

const (
	noAcquire leadStep = iota
	firstKey           // A candidate asks for its first key, with the short lease.
	secondKey          // A candidate asks for its second key, with a wait of 0.
	nextKey            // A leader asks for its next key.
)

func stepOf(r *wire.Request) leadStep {
	switch {
	case r.Op != wire.OpAcquire:
		return noAcquire
	case r.Lease == candidateMillis:
		return firstKey
	case r.Wait == 0:
		return secondKey
	}
	return nextKey
}

// leadHost starts a server for one client that wants to lead. It checks each acquire, and then calls script, which
// reports whether it has dealt with the request. Other requests are granted.
func (tr *trial) leadHost(script func(c *visitor, r *wire.Request) bool) *host {
	var hadSecond atomic.Bool
	return tr.host(func(h *host) {
		h.features = wire.FeatureAge
		h.answer = func(c *visitor, r *wire.Request) {
			switch step, key := stepOf(r), string(r.Key); {
			case key != leadKey0 && key != leadKey1:
				tr.fault("the client uses the key %q for the lead \"n\"", key)
			case step == secondKey && !h.holds(otherKey(key)):
				tr.fault("the candidate asks for the full lease, and does not hold the other key")
			case step == nextKey && !hadSecond.Load():
				tr.fault("the candidate waits for a key with a lease of %d ms, not of 1 s", r.Lease)
			case step >= secondKey && r.Lease != tr.leaderSeconds*1000:
				tr.fault("the client asks for a lease of %d ms, not of %d s", r.Lease, tr.leaderSeconds)
			case step == secondKey:
				hadSecond.Store(true)
			}
			switch {
			case script(c, r):
			case r.Op == wire.OpAcquire:
				go c.grantWhenFree(r)
			default:
				c.grant(r)
			}
		}
	})
}

func otherKey(key string) string {
	if key == leadKey0 {
		return leadKey1
	}
	return leadKey0
}

func (h *host) holds(key string) (held bool) {
	h.change(func() { _, held = h.held[key] })
	return held
}

// awaitFree reports whether the client releases the key in good time.
func (h *host) awaitFree(key string) bool {
	for end := time.Now().Add(testTime / 2); h.holds(key); h.pause(10 * time.Millisecond) {
		if time.Now().After(end) || h.over.Err() != nil {
			return false
		}
	}
	return true
}

// grantWhenFree allows for an acquire that overtakes the release of its key.
func (c *visitor) grantWhenFree(r *wire.Request) {
	if !c.host.awaitFree(string(r.Key)) {
		c.host.fault("the client asks for %s again, and has not released it", r.Key)
	}
	c.grant(r)
}

// lead has the client ask for the lead "n", with the ID 1. wait is in seconds, or "forever".
func (tr *trial) lead(wait string) {
	tr.asked["1"] = time.Now()
	tr.write("lead 1 %s %d n", wait, tr.leaderSeconds)
}

// leads starts the client, and reports whether it becomes the leader.
func (tr *trial) leads(h *host) bool {
	tr.start(h)
	tr.lead("15")
	return tr.expect("1", testTime, "granted") != ""
}

// expectOfLead is expect for a leader, which may first tell of later deadlines.
func (tr *trial) expectOfLead(outcome string) {
	for end := time.Now().Add(testTime); tr.expect("1", testTime, outcome, "until") == "until"; {
		if time.Now().After(end) {
			tr.fault("the client goes on leading; want 1 %s", outcome)
			return
		}
	}
}

// resign has the leader end its work, and give both keys back.
func (tr *trial) resign(h *host) {
	tr.write("release 1")
	tr.expectOfLead("released")
	if !h.awaitFree(leadKey0) || !h.awaitFree(leadKey1) {
		tr.fault("the client keeps a key after its lead")
	}
}

// checkUntil checks that a leader's later deadline is covered by a key that it was granted.
func (tr *trial) checkUntil(s said) {
	seconds, err := strconv.ParseFloat(s.words[2], 64)
	most := 0.0
	tr.mu.Lock()
	for _, grant := range tr.grants {
		most = max(most, grant.safeSeconds(tr.asked[s.words[0]], s.at))
	}
	tr.mu.Unlock()
	if err != nil || seconds > most+0.002 {
		tr.fault("the client believes in its lead until %s s after it asked; that is safe for %.3f s", s.words[2], most)
	}
}

// aLead follows a leader through two changes of keys.
func aLead(tr *trial) {
	var leading atomic.Bool
	var inTime atomic.Bool
	var secondToken atomic.Uint64
	var granted atomic.Pointer[time.Time]
	h := tr.leadHost(func(c *visitor, r *wire.Request) bool {
		step, now := stepOf(r), time.Now()
		if step == nextKey && r.Wait > leaderSeconds*1000/2 {
			inTime.Store(true)
		}
		if step == nextKey && r.Wait > leaderSeconds*1000*2/3+100 {
			tr.fault("the leader waits for its next key for %d ms, which is beyond its deadline", r.Wait)
		}
		switch {
		case step == secondKey:
			reply := c.host.granted(r, 0)
			secondToken.Store(reply.Token)
			granted.Store(&now)
			c.send(reply)
			return true
		case step == nextKey && granted.Load() != nil:
			// The lease began at most 1 s before the request was read, or the candidate would not lead.
			if after := now.Sub(*granted.Swap(nil)); after < leaderSeconds*time.Second/3-1500*time.Millisecond {
				tr.fault("the leader asks for its next key after %v; wait for a third of the lease", after)
			}
		case r.Op == wire.OpRelease && leading.Load() && !c.host.holds(otherKey(string(r.Key))):
			tr.fault("the leader releases its key before it has the next one")
		}
		return false
	})
	tr.start(h)
	tr.lead("15")
	s := tr.hear(testTime)
	if want := fmt.Sprint("1 granted ", secondToken.Load(), " "); !strings.HasPrefix(strings.Join(s.words, " "), want) {
		tr.fault("the client says %q; want %sSECONDS, with the token of its first full lease", s.words, want)
		return
	}
	leading.Store(true)
	for range 2 {
		if tr.expect("1", testTime, "until") == "" {
			return
		}
	}
	leading.Store(false)
	if !inTime.Load() {
		tr.fault("the leader does not ask for its next key after a third of its lease, with a wait up to its deadline")
	}
	tr.resign(h)
}

// refusedCandidate refuses the second key once, whose holder has so many ms left. The next wait must be for want.
func refusedCandidate(tr *trial, millis uint32, want string) {
	var refused, returned atomic.Bool
	var refusedAt atomic.Pointer[time.Time]
	h := tr.leadHost(func(c *visitor, r *wire.Request) bool {
		switch step := stepOf(r); {
		case step == secondKey && refused.CompareAndSwap(false, true):
			refusedAt.Store(new(time.Now()))
			c.send(wire.Reply{Op: wire.OpTimeout, Owner: r.Owner, Millis: millis})
			return true
		case step == firstKey && refused.Load() && returned.CompareAndSwap(false, true) && string(r.Key) != want:
			tr.fault("the candidate waits for %s after a refusal with %d ms; want %s", r.Key, millis, want)
		case step == firstKey && refusedAt.Load() != nil && want == leadKey0:
			if after := time.Since(*refusedAt.Load()); after < 8*time.Millisecond {
				tr.fault("the candidate asks again %v after it has met another candidate; pause for 10 ms", after)
			}
		}
		return false
	})
	if !tr.leads(h) {
		return
	}
	if !returned.Load() {
		tr.fault("the candidate leads, and has not waited again after its second key was refused")
	}
	tr.resign(h)
}

// hastyCandidate makes one attempt, whose second key is held.
func hastyCandidate(tr *trial) {
	var asked []string // h.mu guards asked.
	h := tr.leadHost(func(c *visitor, r *wire.Request) bool {
		if r.Op == wire.OpAcquire {
			c.host.change(func() { asked = append(asked, fmt.Sprintf("%s, wait %d", r.Key, r.Wait)) })
		}
		if stepOf(r) != secondKey {
			return false
		}
		c.send(wire.Reply{Op: wire.OpTimeout, Owner: r.Owner, Millis: 7000})
		return true
	})
	tr.start(h)
	tr.lead("0")
	tr.expect("1", testTime, "timeout")
	if !h.awaitFree(leadKey0) {
		tr.fault("the candidate keeps its first key after a refusal")
	}
	h.change(func() {
		if want := []string{leadKey0 + ", wait 0", leadKey1 + ", wait 0"}; !slices.Equal(asked, want) {
			tr.fault("the candidate with wait 0 asks for %q; want %q", asked, want)
		}
	})
}

// patientCandidate outlasts a wait that ends, and is then cancelled.
func patientCandidate(tr *trial) {
	var refused atomic.Bool
	waiting, withdrawn := make(chan bool, 10), make(chan bool, 10)
	tr.start(tr.leadHost(func(c *visitor, r *wire.Request) bool {
		switch {
		case r.Op == wire.OpRelease && r.Token == 0:
			withdrawn <- true
			return false
		case r.Op == wire.OpRelease:
			return false
		case r.Wait > 120_000:
			tr.fault("the candidate waits for %d ms in one acquire; its margin allows 2 minutes", r.Wait)
		}
		if refused.CompareAndSwap(false, true) {
			c.send(wire.Reply{Op: wire.OpTimeout, Owner: r.Owner, Millis: 7000})
		} else {
			waiting <- true
		}
		return true
	}))
	tr.lead("forever")
	tr.await(waiting, "the candidate that waits for ever does not ask again after T")
	tr.write("cancel 1")
	tr.expect("1", testTime, "cancelled")
	tr.await(withdrawn, "the acquire of a cancelled candidate is not withdrawn")
}

// lateCandidate gets its second key when the lease of the first is over. Another client may have led meanwhile.
func lateCandidate(tr *trial) {
	var late atomic.Uint64
	h := tr.leadHost(func(c *visitor, r *wire.Request) bool {
		if stepOf(r) != secondKey || late.Load() != 0 {
			return false
		}
		reply := c.host.granted(r, 0)
		late.Store(reply.Token)
		go func() {
			tr.pause(1500 * time.Millisecond)
			c.send(reply)
		}()
		return true
	})
	if !tr.leads(h) {
		return
	}
	tr.mu.Lock()
	_, unused := tr.grants[late.Load()]
	tr.mu.Unlock()
	if !unused {
		tr.fault("the candidate leads with a second key that came after the deadline of the first")
	}
	tr.resign(h)
}

// movedCandidate has waited for 2 s when the cluster changes its leader.
func movedCandidate(tr *trial) {
	next := tr.leadHost(func(c *visitor, r *wire.Request) bool {
		if stepOf(r) == firstKey && r.Age != 0 {
			tr.fault("the candidate tells an age, and so gets ahead of the leader")
		}
		return false
	})
	tr.leads(tr.leadHost(func(c *visitor, r *wire.Request) bool {
		go func() {
			tr.pause(2 * time.Second)
			c.send(next.names(3), wire.Reply{Op: wire.OpBusy, Code: uint16(wire.BusyNotLeader), Owner: r.Owner})
		}()
		return true
	}))
}

// lateLeader gets its next key only after its deadline. The tenure has a gap then, and is over for good.
func lateLeader(tr *trial) {
	var asked atomic.Bool
	ended, answered := make(chan bool), make(chan bool, 1)
	h := tr.leadHost(func(c *visitor, r *wire.Request) bool {
		switch {
		case stepOf(r) == nextKey && asked.CompareAndSwap(false, true):
			go func() {
				select {
				case <-ended:
					c.send(c.host.granted(r, leaderSeconds*1000*2/3))
					answered <- true
				case <-tr.over.Done():
				}
			}()
		case r.Op == wire.OpAcquire && asked.Load():
			tr.fault("the client asks for a key after its lead was lost")
		default:
			return false
		}
		return true
	})
	if !tr.leads(h) {
		return
	}
	if tr.expect("1", testTime, "ended") != "" && time.Since(tr.end) > 3*time.Second {
		tr.fault("the client says that its lead is over %v after its deadline", time.Since(tr.end))
	}
	close(ended)
	tr.await(answered, "the leader does not ask for its next key")
	if s := tr.hear(time.Second); s.words != nil {
		tr.fault("the client says %q of a lead that was lost", s.words)
	}
	tr.write("release 1")
	tr.expect("1", testTime, "not-held")
	if !h.awaitFree(leadKey0) {
		tr.fault("the key that came after the loss is not given back")
	}
}

// forcedLeader hears "not held" when it releases its last key at a change. Another client may have led meanwhile.
func forcedLeader(tr *trial) {
	var forced atomic.Bool
	if tr.leads(tr.leadHost(func(c *visitor, r *wire.Request) bool {
		if stepOf(r) == nextKey && forced.CompareAndSwap(false, true) {
			c.host.change(func() { delete(c.host.held, otherKey(string(r.Key))) })
		}
		return false
	})) {
		tr.expectOfLead("ended")
	}
}

// unansweredLeader loses the answer to the release of its last key. That a repeat is "not held" shows no gap.
func unansweredLeader(tr *trial) {
	var changed atomic.Bool
	h := tr.leadHost(func(c *visitor, r *wire.Request) bool {
		if stepOf(r) == nextKey && changed.CompareAndSwap(false, true) {
			c.host.change(func() { c.host.cut = cut{"R", 0} })
		}
		return false
	})
	if tr.leads(h) && tr.expect("1", testTime, "until") != "" && tr.expect("1", testTime, "until") != "" {
		tr.resign(h)
	}
}

// forgottenLeader has a server that restarts. Its keys are no continuation of the tenure.
func forgottenLeader(tr *trial) {
	var restarted atomic.Bool
	if tr.leads(tr.leadHost(func(c *visitor, r *wire.Request) bool {
		if stepOf(r) != nextKey || !restarted.CompareAndSwap(false, true) {
			return false
		}
		c.host.change(func() {
			c.host.welcome.Domain[0]++
			clear(c.host.held)
		})
		c.host.drop()
		return true
	})) {
		tr.expect("1", testTime, "ended")
	}
}
