package lock

// arena holds the bytes of keys, in size classes of classBytes each, so that a key costs its length rounded up and freed
// room fits the next key of its class.
type arena struct {
	classes [maxKey/classBytes + 1]arenaClass // by ceil(length / classBytes); 0 is not used
}

type arenaClass struct {
	ids    ids
	chunks [][]byte // chunkLen places each
}

const (
	classBytes = 8
	maxKey     = 128
)

func classOf(length int) int { return (length + classBytes - 1) / classBytes }

// add copies key and returns its reference within its class.
func (a *arena) add(key []byte) uint32 {
	class := classOf(len(key))
	k := &a.classes[class]
	ref, grown := k.ids.alloc()
	c := int(ref >> chunkBits)
	if grown {
		for len(k.chunks) <= c {
			k.chunks = append(k.chunks, nil)
		}
		k.chunks[c] = make([]byte, chunkLen*class*classBytes)
	}
	copy(k.chunks[c][int(ref&chunkMask)*class*classBytes:], key)
	return ref
}

// at returns the key of that reference and length. It stays valid until remove or trim.
func (a *arena) at(ref uint32, length uint8) []byte {
	class := classOf(int(length))
	at := int(ref&chunkMask) * class * classBytes
	return a.classes[class].chunks[ref>>chunkBits][at : at+int(length) : at+int(length)]
}

func (a *arena) remove(ref uint32, length uint8) { a.classes[classOf(int(length))].ids.free(ref) }

// trim deals with one chunk of each class that has too many. It reports whether there was one.
func (a *arena) trim() (trimmed bool) {
	for class := range a.classes {
		k := &a.classes[class]
		if change, ok := k.ids.trim(); ok {
			k.apply(&change, class*classBytes)
			trimmed = true
		}
	}
	return trimmed
}

// apply is slab.apply for places of size bytes.
func (k *arenaClass) apply(change *chunkChange, size int) {
	switch change.kind {
	case chunkDropped:
		k.chunks[change.chunk] = nil
	case chunkMoves:
		from, to := k.chunks[change.chunk], k.chunks[change.host]
		for i := range change.places.all() {
			at := int(i) * size
			copy(to[at:at+size], from[at:])
		}
		k.chunks[change.chunk] = to
	}
}
