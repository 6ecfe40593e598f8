package lock

import "ticketing.internal/wire"

// A candidate that got NAME#lead.0 while somebody has NAME#lead.1 could only give it back and queue again, and so could
// all behind it. So their queue is parked: key 0 stays free until key 1 is free too, and they keep their order. This is
// the only place where the queue of one key depends on another key. It only delays grants, and a candidate must still
// hold both keys, so safety does not depend on it.

// isCandidate reports whether an acquire of key with this lease, in ms, is one that may be parked.
func isCandidate(key []byte, lease uint32) bool {
	return lease < wire.MinLeadLeaseMillis && endsIn(key, leadSuffix0)
}

// taken reports whether the key will be held once all that is proposed has been applied.
func (r *record) taken() bool {
	return r.flags&(held|endProposed) == held || r.flags&grantProposed != 0
}

// otherKey returns the record of the other key of a lead, or 0.
func (t *table) otherKey(key []byte) uint32 {
	var room [maxKey]byte
	other := room[:copy(room[:], key)]
	other[len(other)-1] ^= '0' ^ '1'
	return t.find(t.hash(other), other)
}

// takenKey1 returns the record of key 1 of a lead if that key is taken, and otherwise 0.
func (t *table) takenKey1(key0 []byte) uint32 {
	id := t.otherKey(key0)
	if id == 0 || !t.records.at(id).taken() {
		return 0
	}
	return id
}

// maybePark parks the queue of key 0 of a lead if key 1 is taken, and reports whether it did. unpark will follow.
func (m *Manager) maybePark(id uint32) bool {
	key0 := m.records.at(id)
	key1 := m.takenKey1(m.keyOf(key0))
	if key1 == 0 {
		return false
	}
	key0.flags |= parked
	m.records.at(key1).flags |= parks
	m.leases.clear(id) // The retry of a hand-off may have been due.
	return true
}

// unpark serves the queue that key 1 of a lead has parked, unless that key is still taken.
func (m *Manager) unpark(now Time, key1 *record) {
	if key1.taken() {
		return
	}
	key1.flags &^= parks
	id := m.otherKey(m.keyOf(key1))
	if id == 0 {
		return
	}
	if key0 := m.records.at(id); key0.flags&parked != 0 && !key0.taken() {
		m.handOff(now, id)
	}
}

// acquireParked begins a parked queue at a free key, whose record is id if it has one.
func (m *Manager) acquireParked(now Time, s Session, ss *session, r *wire.Request, id, hash uint32) {
	if id == 0 {
		id = m.add(hash, r.Key)
	}
	m.maybePark(id)
	m.acquireHeld(now, s, ss, r, id)
	m.settleQueue(now, id) // A limit may have refused the waiter.
}

// isParked reports whether nothing but a parked queue keeps a key from being free.
func (r *record) isParked() bool {
	return r.flags&(parked|held|grantProposed|endProposed) == parked && r.queue != 0
}

// parkedBy returns the record of key 1 if k is key 0 of a lead, and only key 1 is taken. Otherwise it returns 0.
func (t *table) parkedBy(k *record) uint32 {
	if k.taken() || !endsIn(t.keyOf(k), leadSuffix0) {
		return 0
	}
	return t.takenKey1(t.keyOf(k))
}

// parkedBehind returns the record of key 0 if k is key 1 of a lead, and key 0 is not held. Otherwise it returns nil.
// Lists have only held keys, so they show the waiters of that record with k.
func (t *table) parkedBehind(k *record) *record {
	if !endsIn(t.keyOf(k), leadSuffix1) {
		return nil
	}
	id := t.otherKey(t.keyOf(k))
	if id == 0 || t.records.at(id).flags&held != 0 {
		return nil
	}
	return t.records.at(id)
}

// shownWaiters returns how many wait for a held key, with those that are parked behind it.
func (m *Manager) shownWaiters(k *record) int {
	if key0 := m.parkedBehind(k); key0 != nil {
		return m.queueLen(k) + m.queueLen(key0)
	}
	return m.queueLen(k)
}
