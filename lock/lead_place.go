package lock

import (
	"cmp"
	"hash/maphash"
	"slices"
)

// A candidate waits for at most 2 minutes in one acquire, and then asks again, perhaps on another connection. Only its
// client name links the two acquires. So a wait that ends leaves a place, which the next candidate with that name and
// key takes. Like parking, this only changes the order of grants.
const (
	// placeKeptFor is for how long a place is kept, in ns. A shorter wait than that leaves no place.
	placeKeptFor = 1000 * nanosPerMilli
	// longWait is the shortest wait, in ns, that always leaves a place of its own. See sharesAPlace.
	longWait = 60_000 * nanosPerMilli
	// maxSearched bounds the search through the waiters of a connection, which can have thousands.
	maxSearched = 64
	// maxPlaces bounds each list of places, to 384 KiB. Beyond it, a candidate that asks again goes to the end of its
	// queue.
	maxPlaces = 1 << 14
)

// place is what is left of a candidate whose wait has ended. Its times are in monotonic ns.
type place struct {
	name  uint64 // name is a hash of the client name and the key. A collision could only change the order.
	since int64  // The candidate began to wait at this time.
	until int64  // The place is forgotten at this time.
}

// comparePlaces puts the best place of a name first. Of equally good ones, it puts first what is forgotten first.
func comparePlaces(a, b place) int {
	return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.since, b.since), cmp.Compare(a.until, b.until))
}

// places holds the places of all leads. Most are taken within a round trip, so there are usually few.
type places struct {
	sorted   []place // sorted is in the order of comparePlaces.
	forgetAt int64   // No place is to be forgotten before this time, in monotonic ns.
}

// keep adds a place, if there is room.
func (p *places) keep(now Time, kept place) {
	p.forgetOld(now)
	if len(p.sorted) == maxPlaces {
		return
	}
	at, _ := slices.BinarySearchFunc(p.sorted, kept, comparePlaces)
	p.sorted = slices.Insert(p.sorted, at, kept)
	p.forgetAt = min(p.forgetAt, kept.until)
}

// best returns the index and the since of the best place of a name. since is Never if there is no such place.
func (p *places) best(now Time, name uint64) (at int, since int64) {
	p.forgetOld(now)
	at, _ = slices.BinarySearchFunc(p.sorted, place{name: name, since: -Never}, comparePlaces)
	if at == len(p.sorted) || p.sorted[at].name != name {
		return at, Never
	}
	return at, p.sorted[at].since
}

// take removes the best place of a name, and returns its since. It returns Never if there is no such place.
//
// Callers that share a name can have several places. If they got those in the order of their timeouts, a caller that
// has waited for minutes would inherit the place of one that has just given up after a second.
func (p *places) take(now Time, name uint64) (since int64) {
	at, since := p.best(now, name)
	if since != Never {
		p.sorted = slices.Delete(p.sorted, at, at+1)
	}
	return since
}

func (p *places) forgetOld(now Time) {
	if now.Mono < p.forgetAt {
		return
	}
	p.sorted = slices.DeleteFunc(p.sorted, func(kept place) bool { return kept.until <= now.Mono })
	p.forgetAt = Never
	for _, kept := range p.sorted {
		p.forgetAt = min(p.forgetAt, kept.until)
	}
}

// placeName returns the name of a waiter's place. ok is false unless it is a candidate whose acquires may be reordered.
func (m *Manager) placeName(p *waiter) (name uint64, ok bool) {
	key, ss := m.keyOf(m.records.at(p.record)), m.sessions.at(uint32(p.session))
	if !isCandidate(key, p.lease) || ss.keepsOrder {
		return 0, false
	}
	return fold(maphash.String(m.seed, ss.client.Name), mixA) ^ maphash.Bytes(m.seed, key), true
}

// keepPlace notes the place of a waiter whose wait has ended, if it is a candidate that will probably ask again.
func (m *Manager) keepPlace(now Time, p *waiter) {
	name, ok := m.placeName(p)
	waited := now.Mono - p.readAt
	if !ok || waited < placeKeptFor {
		return
	}
	if m.sharesAPlace(p, waited) {
		_, kept := m.places.best(now, name)
		_, inherited := m.inherited.best(now, name)
		if min(kept, inherited) <= p.since {
			return
		}
		m.places.take(now, name) // The better place replaces the one that is kept.
	}
	m.places.keep(now, place{name: name, since: p.since, until: now.Mono + placeKeptFor})
}

// restorePlace gives a new waiter, which is in no queue yet, the place that is kept for it, if there is one. Its wait
// is in ms.
func (m *Manager) restorePlace(now Time, p *waiter, waitMillis uint32) {
	if len(m.places.sorted) == 0 { // Every waiter comes here, and there is seldom a place.
		return
	}
	name, ok := m.placeName(p)
	if !ok {
		return
	}
	since := m.places.take(now, name)
	if since == Never {
		return
	}
	p.since = min(p.since, since)
	if wait := int64(waitMillis) * nanosPerMilli; m.sharesAPlace(p, wait) {
		timesOutAt := int64(tickAfter(now.Mono+wait) << tickShift)
		m.inherited.keep(now, place{name: name, since: since, until: timesOutAt})
	}
}

// sharesAPlace reports whether p, with a wait of so many ns, is one of several short waits of a program for a lead.
// These have one place together. The callers of a busy program give up for good, and new callers inherit their places.
// One such place gives the program its turns, but many would starve all other programs.
//
// Only the connection shows that the callers belong to one program, because several programs may have one name. But the
// place belongs to the name, because a client spreads its calls over its connections.
func (m *Manager) sharesAPlace(p *waiter, wait int64) bool {
	if wait >= longWait {
		return false
	}
	w := m.sessions.at(uint32(p.session)).waiters
	for searched := 0; w != 0 && searched < maxSearched; searched++ {
		other := m.waiters.at(w)
		if other != p && other.record == p.record {
			return true
		}
		w = other.sessionNext
	}
	return false
}
