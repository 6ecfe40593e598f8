package lock

import "ticketing.internal/wire"

const (
	// cachedKeys is the size of a table that a processor's own cache still holds.
	cachedKeys = 16384
	// prefetchFrames is how many requests are looked at together: enough to keep the memory busy, few enough to stay in the cache.
	prefetchFrames = 64
)

// Prefetch loads into the processor's cache what the next requests will need. frames are requests of v1; it returns how many bytes
// of them it has prepared for. It changes no outcome.
//
// In a large table each step of a lookup misses the cache, and the next step waits for it. Here each step is taken for many keys in
// a row, with no branch on what is loaded, so that the misses overlap.
func (t *table) Prefetch(frames []byte) (prepared int) {
	x := &t.index
	if x.count <= cachedKeys {
		return len(frames)
	}
	var (
		hashes, ids, found [prefetchFrames]uint32
		r                  wire.Request
		keys               int
	)
	for ; keys < prefetchFrames; keys++ {
		n, _ := wire.DecodeRequest(frames[prepared:], &r)
		if n == 0 {
			break
		}
		hashes[keys] = t.hash(r.Key)
		prepared += n
	}
	for i, hash := range hashes[:keys] {
		ids[i] = *x.head(x.bucketOf(hash))
	}
	// Few chains are longer than two. One that has ended stays at the place of id 0, which is empty and always there.
	for range 2 {
		for i, id := range ids[:keys] {
			n := x.nodes.at(id)
			next, match := n.chain, found[i]
			if n.hash == hashes[i] {
				next, match = 0, id
			}
			ids[i], found[i] = next, match
		}
	}
	var loaded flags
	for _, id := range found[:keys] {
		loaded |= t.records.at(id).flags
	}
	t.prefetched = loaded
	return prepared
}
