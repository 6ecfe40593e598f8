package lock

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// These are the model's rules for the two keys of a lead, as docs/internals/protocol-lead.md states them.

// modelPlace is left by a candidate whose wait has ended. Its times are in monotonic ns.
type modelPlace struct {
	client, key  string
	since, until int64
}

// leads reports whether w waits for a key of a lead with the lease of a leader, and may go first.
func (w *modelWaiter) leads() bool {
	return w.lease >= 3000 && !w.v0 && (strings.HasSuffix(w.key, "#lead.0") || strings.HasSuffix(w.key, "#lead.1"))
}

func (w *modelWaiter) isCandidate() bool {
	return w.lease < 3000 && strings.HasSuffix(w.key, "#lead.0")
}

func otherLeadKey(key string) string {
	if name, ok := strings.CutSuffix(key, "0"); ok {
		return name + "1"
	}
	return strings.TrimSuffix(key, "1") + "0"
}

// taken reports whether the key is held and its end is not proposed, or whether it is being granted.
func (k *modelKey) taken() bool { return k.holder != nil && !k.end || k.grant }

func (m *model) waitsForKey1(key string) bool {
	return strings.HasSuffix(key, "#lead.0") && m.key(otherLeadKey(key)).taken()
}

// parks reports whether w stays in its queue although its key is free.
func (m *model) parks(w *modelWaiter) bool { return w.isCandidate() && m.waitsForKey1(w.key) }

// wake moves the queue that is parked behind key, if that is key 1 of a lead and is no longer taken.
func (m *model) wake(now Time, key string) {
	if !strings.HasSuffix(key, "#lead.1") || m.key(key).taken() {
		return
	}
	key0 := otherLeadKey(key)
	if k := m.key(key0); k.parked && !k.taken() && len(k.queue) > 0 {
		m.seen["a parked queue is woken"]++
		m.handOff(now, key0)
	}
}

// withoutParking takes the keys out of due whose hand-off would propose nothing, because it would park their queue.
// When that happens within a Tick is open, so it follows the manager.
func (m *model) withoutParking(now Time, due []string) []string {
	parkedByNow := m.parkedKeys[len(m.parkedKeys)-1-len(m.commands)]
	return slices.DeleteFunc(due, func(key string) bool {
		k := m.keys[key]
		if !k.postponed || !m.parks(k.queue[0]) {
			return false
		}
		if m.mayOffer(now) && slices.Contains(parkedByNow, key) {
			m.handOff(now, key)
		}
		return true
	})
}

// keepPlace is called when the model has forgotten w.
func (m *model) keepPlace(now Time, w *modelWaiter) {
	waited := time.Duration(now.Mono - w.readAt)
	if !w.isCandidate() || w.v0 || waited < time.Second {
		return
	}
	if m.sharesAPlace(w, waited) {
		kept, inherited := m.bestPlace(now, m.places, w), m.bestPlace(now, m.inherited, w)
		switch {
		case inherited >= 0 && m.inherited[inherited].since <= w.began():
			m.seen["an inherited place is better"]++
			return
		case kept >= 0 && m.places[kept].since <= w.began():
			m.seen["a kept place is better"]++
			return
		case kept >= 0:
			m.places = slices.Delete(m.places, kept, kept+1)
		}
		m.seen["a shared place is kept"]++
	}
	m.places = append(m.places, modelPlace{m.names[w.session], w.key, w.began(), now.Mono + int64(time.Second)})
}

// sharesAPlace reports whether rule 5 applies to w, which is not among the waiters.
func (m *model) sharesAPlace(w *modelWaiter, wait time.Duration) bool {
	isBeside := func(other *modelWaiter) bool { return other.session == w.session && other.key == w.key }
	return wait < time.Minute && slices.ContainsFunc(m.waiters, isBeside)
}

// bestPlace returns the index of the best of places that the client of w still has at its key, or -1.
func (m *model) bestPlace(now Time, places []modelPlace, w *modelWaiter) int {
	best := -1
	for i, p := range places {
		fits := p.client == m.names[w.session] && p.key == w.key && now.Mono < p.until
		if fits && (best < 0 || p.since < places[best].since) {
			best = i
		}
	}
	return best
}

// firstToTimeOut returns the one of waits, which are all due at one tick, that the manager has answered first. That
// order is open, but it decides which waiters of a connection leave a place.
func (m *model) firstToTimeOut(waits []*modelWaiter) *modelWaiter {
	for _, line := range m.told {
		for _, w := range waits {
			if strings.HasPrefix(line+" ", fmt.Sprintf("%d T owner=%d ", w.session, w.owner)) {
				return w
			}
		}
	}
	return waits[0]
}

// restorePlace gives a candidate the best place that its client has left at its key within the last second.
func (m *model) restorePlace(now Time, w *modelWaiter, wait time.Duration) {
	best := m.bestPlace(now, m.places, w)
	if best < 0 || !w.isCandidate() || w.v0 {
		return
	}
	m.seen["a place is restored"]++
	place := m.places[best]
	w.since = min(w.since, place.since)
	if m.sharesAPlace(w, wait) {
		place.until = int64(w.due << tickShift)
		m.inherited = append(m.inherited, place)
	}
	m.places = slices.Delete(m.places, best, best+1)
}

// shownQueue returns the waiters that a list shows with a held key.
func (m *model) shownQueue(key string) []*modelWaiter {
	queue := m.keys[key].queue
	if key0 := m.keys[otherLeadKey(key)]; strings.HasSuffix(key, "#lead.1") && key0 != nil && key0.holder == nil {
		return slices.Concat(queue, key0.queue)
	}
	return queue
}
