//go:build unix

package lockcmd

import (
	"context"
	"errors"
	"sync"
	"time"

	"ticketing.internal/cmd/ticketing/internal/connect"
)

const (
	// quietOutage is how long a standby says nothing about an outage, so that an ordinary failover prints nothing.
	quietOutage = 3 * time.Second
	// outagePoll is the time between two looks at the connections of a standby.
	outagePoll = time.Second

	serversAreLost = "still waiting, but no server that grants locks is reachable: "
	serversAreBack = "a server that grants locks is reachable again"
)

// reportOutages says when a standby loses the servers, and when they return. waitReady is Broker.WaitReady. Nothing is
// said after stop has returned, which may be called more than once.
func reportOutages(waitReady func(context.Context) error, say func(string)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	lost := false
	look := func() {
		limited, cancel := context.WithTimeout(ctx, quietOutage)
		defer cancel()
		err := waitReady(limited)
		obstacles, unreachable := errors.AsType[connect.ObstaclesError](err)
		switch {
		case lost && err == nil:
			lost = false
			say(serversAreBack)
		case !lost && unreachable && ctx.Err() == nil:
			lost = true
			say(serversAreLost + obstacles.Error())
		}
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-time.After(outagePoll):
			case <-ctx.Done(): // The servers may have returned and granted the lead since the last look.
			}
			look()
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}
