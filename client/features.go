package client

import (
	"context"
	"fmt"
	"time"

	"ticketing.internal/wire"
)

// LongestLease returns the longest lease that the servers grant: 250 s, unless their cluster was made with a shorter
// one. A longer lease is refused with ErrInvalid. It waits until a serving node has told it, and has
// the errors of WaitReady.
func (b *Broker) LongestLease(ctx context.Context) (time.Duration, error) {
	began := b.sys.clock.Now()
	for {
		longest, changed := b.askLongestLease()
		if longest != 0 {
			return longest, nil
		}
		if err := b.WaitReady(ctx); err != nil {
			return 0, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			over := inWords(ctx.Err(), b.sys.clock.Now()-began)
			return 0, fmt.Errorf("ask for the longest lease: the server does not answer: %w", over)
		}
	}
}

// askLongestLease returns the longest lease if a serving node has told it. Otherwise it asks, and returns a channel
// that is closed when it is worth looking again.
func (b *Broker) askLongestLease() (time.Duration, <-chan struct{}) {
	b.mu.Lock()
	defer b.unlock()
	for _, s := range b.routes {
		if s.longestLease != 0 {
			return s.longestLease, nil
		}
		if !s.featuresAsked {
			s.askFeatures()
		}
	}
	return 0, b.changed
}

// askFeatures asks the server what it can do. b.mu is held.
func (s *session) askFeatures() {
	s.featuresAsked = true
	s.control = wire.AppendRequest(s.control, &wire.Request{Op: wire.OpPing, Owner: wire.FeaturesOwner})
	s.flushSoon()
}

// takeFeatures takes the answer to askFeatures. b.mu is held.
func (s *session) takeFeatures(f wire.Features) {
	s.features, s.featuresKnown = f, true
	s.featuresAsked = false
	if s.serves { // A node that is still joining may not know it.
		s.longestLease = time.Duration(f.LongestLease()) * time.Millisecond
	}
	if len(s.acquireQueue) > 0 {
		s.flushSoon()
	}
	s.b.announce()
}

// awaitsFeatures reports whether a queued acquire has an age to tell, and must wait to learn whether the
// server reads it. The time that this connection took to open is not worth that round trip. b.mu is held.
func (s *session) awaitsFeatures(c *call) bool {
	return !s.featuresKnown && c.keepsPlace() && !c.abandoned && (c.retry || c.began+minPause < s.dialed)
}

// ageOf returns the age of an acquire at now as this server takes it, in ms. b.mu is held.
func (s *session) ageOf(c *call, now time.Duration) uint32 {
	if s.features&wire.FeatureAge == 0 || !c.keepsPlace() {
		return 0
	}
	return min(millis(max(now-c.began, 0)), wire.MaxWaitMillis)
}
