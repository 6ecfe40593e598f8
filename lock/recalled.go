package lock

import "hash/maphash"

const (
	// recallMemory is for how long a recall that found no grant is remembered, in ns. By then the server has closed a
	// connection that was silent.
	recallMemory = 20_000 * nanosPerMilli
	// longestBatchGap is how much of the time between two batches counts towards that, in ns. A longer gap is a stall
	// of the server, and the acquire may be among what has not been read yet.
	longestBatchGap = 1000 * nanosPerMilli
	// maxRecalls bounds the recalls that are remembered, to about 6 MB. Beyond it the oldest is forgotten.
	maxRecalls = 1 << 16
)

// recalls remembers recalls that found no grant. Such a recall may have overtaken its acquire, which went on another
// connection. Its N promised that the owner holds nothing, so the acquire must not be granted when it arrives.
type recalls struct {
	seed      maphash.Seed
	latest    map[recallName]int64 // latest says at which value of running each is forgotten. It is nil while empty.
	order     []recall             // The oldest comes first. A name that was recalled again appears again.
	running   int64                // running counts the ns that have passed without a stall.
	lastBatch int64                // lastBatch is in monotonic ns.
}

// recallName names an acquire. Two keys with one hash and one owner cost an acquire a T, which is safe.
type recallName struct{ owner, keyHash uint64 }

type recall struct {
	name  recallName
	until int64 // until is a value of recalls.running.
}

// add remembers a recall.
func (r *recalls) add(owner uint64, key []byte) {
	if len(r.order) == maxRecalls {
		r.forgetOldest()
	}
	if r.latest == nil {
		r.latest = map[recallName]int64{}
	}
	added := recall{recallName{owner, maphash.Bytes(r.seed, key)}, r.running + recallMemory}
	r.latest[added.name] = added.until
	r.order = append(r.order, added)
}

// has reports whether an acquire has been recalled.
func (r *recalls) has(owner uint64, key []byte) bool {
	return r.latest != nil && r.latest[recallName{owner, maphash.Bytes(r.seed, key)}] != 0
}

// endBatch lets time pass, and forgets the recalls whose time is over.
func (r *recalls) endBatch(now Time) {
	r.running += min(max(now.Mono-r.lastBatch, 0), longestBatchGap)
	r.lastBatch = max(r.lastBatch, now.Mono)
	for len(r.order) > 0 && r.order[0].until <= r.running {
		r.forgetOldest()
	}
}

func (r *recalls) forgetOldest() {
	if oldest := r.order[0]; r.latest[oldest.name] == oldest.until {
		delete(r.latest, oldest.name)
	}
	if r.order = r.order[1:]; len(r.order) == 0 {
		r.latest, r.order = nil, nil
	}
}
