package core

import (
	"time"

	"ticketing.internal/client/internal/requests"
	"ticketing.internal/wire"
)

const (
	// learnAfter is the time from the first offer of the nodes' addresses to the first question for them. A short
	// command ends before that, and so dials no further node.
	learnAfter = 2 * time.Second
	learnEvery = 5 * time.Second
)

// askNodes asks for the addresses of the nodes if that is due. It asks on each connection to a serving node, because
// the answer also tells the term of that connection. The mutex is held.
func (c *Core) askNodes(now time.Duration) {
	if !c.router.Learns() {
		return
	}
	due := c.learnAt != 0 && now >= c.learnAt
	for _, link := range c.router.Links() {
		s := requests.SessionOf(link)
		if !link.Serves() || !s.OffersNodes() {
			continue
		}
		if due {
			s.Send(&wire.Request{Op: wire.OpNodes})
			c.learnAt = now + learnEvery
		} else if c.learnAt == 0 {
			c.learnAt = now + learnAfter
		}
		c.schedule.SweepBy(c.learnAt)
	}
}
