package lock

import "hash/maphash"

const (
	// recallMemory is for how long a recall that found no grant is remembered, in ns. By then the server has closed a
	// connection that was silent.
	recallMemory = 20_000 * nanosPerMilli
	// maxRecalls bounds the recalls that are remembered, to about 6 MB. Beyond it the oldest is forgotten.
	maxRecalls = 1 << 16
)

// recalls remembers recalls that found no grant. Such a recall may have overtaken its acquire, which went on another
// connection. Its N promised that the owner holds nothing, so the acquire must not be granted when it arrives.
type recalls struct {
	seed   maphash.Seed
	latest map[recallName]int64 // when each is forgotten, in mono ns; nil while there is none
	order  []recall             // oldest first; a name that was recalled again is in it again
}

// recallName names an acquire. Two keys with one hash and one owner cost an acquire a T, which is safe.
type recallName struct{ owner, keyHash uint64 }

type recall struct {
	name  recallName
	until int64 // mono ns
}

// add remembers a recall from now on.
func (r *recalls) add(now Time, owner uint64, key []byte) {
	if len(r.order) == maxRecalls {
		r.forgetOldest()
	}
	if r.latest == nil {
		r.latest = map[recallName]int64{}
	}
	added := recall{recallName{owner, maphash.Bytes(r.seed, key)}, now.Mono + recallMemory}
	r.latest[added.name] = added.until
	r.order = append(r.order, added)
}

// has reports whether an acquire that was read at now has been recalled.
func (r *recalls) has(now Time, owner uint64, key []byte) bool {
	return r.latest != nil && now.Mono < r.latest[recallName{owner, maphash.Bytes(r.seed, key)}]
}

// trim forgets the recalls whose time is over.
func (r *recalls) trim(now Time) {
	for len(r.order) > 0 && r.order[0].until <= now.Mono {
		r.forgetOldest()
	}
	if len(r.order) == 0 {
		r.latest, r.order = nil, nil
	}
}

func (r *recalls) forgetOldest() {
	if oldest := r.order[0]; r.latest[oldest.name] == oldest.until {
		delete(r.latest, oldest.name)
	}
	r.order = r.order[1:]
}
