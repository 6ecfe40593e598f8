package lock

import (
	"iter"
	"math/bits"
	"slices"
)

// Memory that a peak has left is given back in chunks, a few in each batch, once no load has needed it for a minute.
//
// An empty chunk is dropped. A chunk in which a few ids are still in use becomes the guest of another, its host, in
// which the same places are free: they are copied there, and both chunks then have the same memory (Powers and others
// 2019, "Mesh"). No id changes, so links, cursors and the Ref of a reply stay true. A guest hands out no ids, and is
// dropped when its last one is freed. None of this is replicated.
const (
	trimPause  = 10 * nanosPerMilli // Two looks for memory to give back are this far apart.
	trimChunks = 4                  // One look deals with this many chunks of each allocator.

	peakPeriod  = 10_000 * nanosPerMilli
	peakPeriods = 6 // The memory of a peak is kept for this many whole periods.

	keepEmpty     = 8            // An allocator keeps this many chunks beyond the peak, for what comes and goes.
	maxGuestIDs   = chunkLen / 8 // A chunk with more ids in use finds no host.
	maxHostsTried = 1024
	maxGuests     = 1 << 16 // Each guest keeps chunkLen ids from use, and ids must stay below frontOf.
)

// trimmer is when a Manager looks for memory to give back.
type trimmer struct {
	trimAt    int64 // trimAt is the time of the next look, in monotonic ns.
	periodEnd int64 // periodEnd is in monotonic ns.
	trimming  bool  // The last look found work.
}

// trim takes one look.
func (m *Manager) trim(now Time) {
	m.trimAt = now.Mono + trimPause
	periodOver := now.Mono >= m.periodEnd
	if periodOver {
		m.periodEnd = now.Mono + peakPeriod
	}
	for a := range m.allocators {
		a.notePeak(periodOver)
	}
	for range trimChunks {
		if m.trimming = m.shrink(); !m.trimming {
			break
		}
	}
}

// allocators yields all of the manager's allocators.
func (m *Manager) allocators(yield func(*ids) bool) {
	for _, a := range [...]*ids{&m.records.ids, &m.waiters.ids, &m.queues.ids, &m.heaps.ids, &m.sessions.ids} {
		if !yield(a) {
			return
		}
	}
	for i := range m.keys.classes {
		if !yield(&m.keys.classes[i].ids) {
			return
		}
	}
}

// shrink deals with one chunk of each allocator that has too many. It reports whether there was one.
func (m *Manager) shrink() bool {
	records := trimLinked(&m.records, &m.index, &m.leases)
	waiters := trimLinked(&m.waiters, &m.owners, &m.waits)
	keys := m.keys.trim()
	queues := m.queues.trim()
	heaps := m.heaps.trim()
	sessions := m.sessions.trim()
	return records || waiters || keys || queues || heaps || sessions
}

// nextTrim returns when trim has something to do next, in mono ns, or Never.
func (m *Manager) nextTrim() int64 {
	switch {
	case m.trimming:
		return m.trimAt
	case m.records.oversized() || m.waiters.oversized():
		return max(m.trimAt, m.periodEnd)
	}
	return Never
}

// trim deals with one chunk, if there are too many. It reports whether it did.
func (p *pool[T]) trim() bool {
	change, ok := p.ids.trim()
	p.apply(&change)
	return ok
}

// trimLinked is trim for a pool whose ids are also those of an index and a wheel.
func trimLinked[T any](p *pool[T], x *index, w *wheel) bool {
	change, ok := p.ids.trim()
	p.apply(&change)
	x.nodes.apply(&change)
	if change.kind != chunkStays {
		w.nodes.set(change.chunk, x.nodes.chunks[change.chunk])
	}
	return x.trim(p.keep*chunkLen) || ok
}

// chunkChange is what an allocator has done with a chunk. Its slabs must do the same.
type chunkChange struct {
	kind   chunkChangeKind
	chunk  int
	host   int      // Only chunkMoves has a host.
	places placeSet // With chunkMoves, these places are in use.
}

type chunkChangeKind uint8

const (
	chunkStays chunkChangeKind = iota
	chunkDropped
	chunkMoves
)

// apply does to the slab what its allocator has done. Pointers into the chunk are invalid afterwards.
func (s *slab[T]) apply(change *chunkChange) {
	switch change.kind {
	case chunkDropped:
		s.chunks[change.chunk] = nil
	case chunkMoves:
		from, to := s.chunks[change.chunk], s.chunks[change.host]
		for i := range change.places.all() {
			to[i] = from[i]
			clear(from[i : i+1]) // An earlier host will use the place again.
		}
		s.chunks[change.chunk] = to
	}
}

// notePeak has the allocator keep the chunks that the largest load of the last periods has needed.
func (a *ids) notePeak(periodOver bool) {
	a.peaks[0] = max(a.peaks[0], a.used)
	if periodOver {
		copy(a.peaks[1:], a.peaks[:])
		a.peaks[0] = a.used
		a.unpacked = len(a.chunks)
	}
	a.keep = chunksToKeep(slices.Max(a.peaks[:]))
}

func chunksToKeep(ids int) int { return ids>>chunkBits + 1 + keepEmpty }

// oversized reports whether memory will be left to give back if the load stays as it is.
func (a *ids) oversized() bool { return a.backed > chunksToKeep(a.used) }

// trim deals with one chunk, if there are too many. It reports whether it did; the chunk may have had to stay.
func (a *ids) trim() (change chunkChange, ok bool) {
	switch {
	case a.emptyGuests > 0:
		a.emptyGuests--
		a.guests--
		return a.dropLastEmpty(true), true
	case a.backed <= a.keep:
		return change, false
	case a.empty > keepEmpty:
		a.empty--
		a.backed--
		return a.dropLastEmpty(false), true
	}
	// From the last chunk down, so that guests have left a host before its own turn comes.
	for a.unpacked > 1 {
		a.unpacked--
		if ch := &a.chunks[a.unpacked]; ch.used > 0 && ch.used <= maxGuestIDs && ch.lent == (placeSet{}) {
			return a.pack(a.unpacked), true
		}
	}
	return change, false
}

// dropLastEmpty makes the last empty chunk absent, among the guests or among the others. There must be one.
func (a *ids) dropLastEmpty(guest bool) chunkChange {
	c := len(a.chunks) - 1
	for !a.chunks[c].present || a.chunks[c].used > 0 || a.chunks[c].guest != guest {
		c--
	}
	a.chunks[c] = idChunk{}
	a.room[c/wordBits] &^= 1 << (c % wordBits)
	return chunkChange{kind: chunkDropped, chunk: c}
}

// pack moves chunk c, which has no guests, to the first host that has its places free, if that lies before the chunk
// whose memory c has now.
func (a *ids) pack(c int) chunkChange {
	ch := &a.chunks[c]
	change := chunkChange{kind: chunkMoves, chunk: c}
	for w := range change.places {
		change.places[w] = ^ch.free[w]
	}
	before := c
	if ch.guest {
		before = int(ch.host)
	}
	change.host = a.findHost(&change.places, before)
	switch {
	case change.host == noChunk || !ch.guest && a.guests == maxGuests:
		return chunkChange{}
	case ch.guest:
		for i := range change.places.all() {
			// The host takes the place back as if it were an id of its own.
			a.chunks[before].lent.remove(i)
			a.used++
			a.free(uint32(before)<<chunkBits | i)
		}
	default:
		ch.guest = true
		ch.words = 0
		a.room[c/wordBits] &^= 1 << (c % wordBits)
		a.guests++
		a.backed--
	}
	ch.host = uint32(change.host)
	a.lend(change.host, &change.places)
	return change
}

// findHost returns the first chunk before the given one in which the places are free, or noChunk.
func (a *ids) findHost(places *placeSet, before int) int {
	tried := 0
	for c := a.first; c < before && tried < maxHostsTried; c++ {
		if a.room[c/wordBits]&(1<<(c%wordBits)) == 0 {
			continue
		}
		if a.chunks[c].free.contains(places) {
			return c
		}
		tried++
	}
	return noChunk
}

// lend takes free places of chunk c for a guest.
func (a *ids) lend(c int, places *placeSet) {
	ch := &a.chunks[c]
	if ch.used == 0 {
		a.empty--
	}
	for w, word := range places {
		ch.used += uint16(bits.OnesCount64(word))
		ch.lent[w] |= word
		if ch.free[w] &^= word; ch.free[w] == 0 {
			ch.words &^= 1 << w
		}
	}
	if ch.words == 0 {
		a.room[c/wordBits] &^= 1 << (c % wordBits)
	}
}

// freeGuestPlace frees place i of a guest, and returns the host, in which it is still to be freed.
func (a *ids) freeGuestPlace(ch *idChunk, i uint32) (host int) {
	ch.free[i/wordBits] |= 1 << (i % wordBits)
	if ch.used--; ch.used == 0 {
		a.emptyGuests++
	}
	a.chunks[ch.host].lent.remove(i)
	return int(ch.host)
}

// placeSet has a bit for each place of a chunk.
type placeSet [chunkLen / wordBits]uint64

func (s *placeSet) remove(i uint32) { s[i/wordBits] &^= 1 << (i % wordBits) }

func (s *placeSet) contains(other *placeSet) bool {
	for w := range s {
		if other[w]&^s[w] != 0 {
			return false
		}
	}
	return true
}

func (s *placeSet) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for w, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(uint32(w*wordBits + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}
