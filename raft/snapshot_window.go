package raft

import "slices"

const (
	// maxChunkBytes lets a chunk arrive and be acknowledged in an election timeout over a link of 2 Mbit/s.
	maxChunkBytes = 64 << 10
	// maxWindowChunks keeps a window below the 2 MiB that the transport queues for one member.
	maxWindowChunks = 28
	// A window is never larger than its round trip needs. With ticks of 10 ms this allows for 50 MB/s and more.
	baseWindowChunks, windowChunksPerTick = 4, 8
	// queueingTicks is by how much a round trip may always exceed the fastest one before the window shrinks.
	queueingTicks = 2
)

// chunk is a part of a snapshot that is not acknowledged yet.
type chunk struct {
	offset uint64
	data   []byte
	last   bool
	sentAt uint64 // The chunk was sent at this tick.
}

func (c *chunk) end() uint64 { return c.offset + uint64(len(c.data)) }

// window holds the chunks of a snapshot from their capture to their acknowledgement. It grows while the round trip
// stays near the fastest one seen, and shrinks when chunks begin to queue. So a snapshot fills a long path, but does
// not delay heartbeats and entries on a slow one.
type window struct {
	capture Capture
	chunks  []chunk  // The chunks are in order, and begin at the offset acked.
	spare   [][]byte // spare has the buffers of acknowledged chunks.
	sent    int      // This many of the chunks are on their way.
	size    int      // This many chunks may be on their way. It is at least 1.
	acked   uint64   // The receiver has this many bytes.
	loaded  uint64   // This many bytes were read from the capture.
	whole   bool     // The capture has been read to its end.
	fastest uint64   // fastest is the shortest round trip of a chunk, in ticks. The first acknowledgement sets it.
}

// load reads chunks until the window is full, or the application has nothing ready.
func (w *window) load() {
	for !w.whole && len(w.chunks) < w.size {
		c := chunk{offset: w.loaded}
		if k := len(w.spare); k > 0 {
			c.data, w.spare = w.spare[k-1][:0], w.spare[:k-1]
		}
		c.data, c.last = w.capture.AppendChunk(c.data, maxChunkBytes)
		if len(c.data) == 0 && !c.last {
			w.spare = append(w.spare, c.data)
			return
		}
		w.chunks, w.loaded, w.whole = append(w.chunks, c), c.end(), c.last
	}
}

// maySend reports whether a chunk is loaded for which the window has room.
func (w *window) maySend() bool { return w.sent < min(len(w.chunks), w.size) }

// next returns the chunk to send at the tick now.
func (w *window) next(now uint64) *chunk {
	c := &w.chunks[w.sent]
	c.sentAt = now
	w.sent++
	return c
}

// acknowledge drops the chunks that end at or before offset, and reports whether there were any. The last chunk stays
// until the snapshot is installed. The window does not grow at a round trip of slow ticks or more.
func (w *window) acknowledge(offset, now, slow uint64) bool {
	done := 0
	for ; done < len(w.chunks) && !w.chunks[done].last && w.chunks[done].end() <= offset; done++ {
		c := &w.chunks[done]
		w.resize(now-c.sentAt, slow)
		w.acked, w.spare = c.end(), append(w.spare, c.data)
	}
	w.chunks, w.sent = slices.Delete(w.chunks, 0, done), max(w.sent-done, 0)
	return done > 0
}

// resize takes the round trip of one chunk, in ticks.
func (w *window) resize(roundTrip, slow uint64) {
	if w.acked == 0 || roundTrip < w.fastest {
		w.fastest = roundTrip
	}
	if roundTrip >= slow || roundTrip > w.fastest+max(queueingTicks, w.fastest/2) {
		w.size = max(w.size-1, 1)
		return
	}
	w.size = min(w.size+1, baseWindowChunks+windowChunksPerTick*int(w.fastest), maxWindowChunks)
}

// rewind takes all that is on its way for lost.
func (w *window) rewind() { w.sent, w.size = 0, 1 }
