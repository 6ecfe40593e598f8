package lockcmd

import (
	"context"
	"errors"
	"sync"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/ticketing/internal/connect"
)

const (
	// quietConnect is how long a standby that has just started says nothing about servers that it cannot reach.
	quietConnect = 10 * time.Second
	// quietOutage is how long a standby says nothing about an outage, so that an ordinary failover prints nothing.
	quietOutage = 3 * time.Second
	// quietLimitedWait is that time for a wait with a limit. It is longer, because cron mails each line.
	quietLimitedWait = 15 * time.Second
	// outagePoll is the time between two looks at the connections.
	outagePoll = time.Second

	serversAreLost = "still waiting, but no server that grants locks is reachable: "
	serversAreBack = "a server that grants locks is reachable again"
)

// awaitServer waits for a serving node as a part of a command's --wait. It reports outages until stop is called, which
// the caller must also do after an error.
func awaitServer(
	ctx context.Context, c *connect.Client, wait time.Duration, say func(string),
) (stop func(), err error) {
	if wait == 0 {
		return func() {}, c.AwaitServerBehindLookup(ctx, time.Second)
	}
	if wait != client.Forever {
		stop = reportOutages(c.Broker.WaitReady, quietLimitedWait, say)
		return stop, c.AwaitServer(ctx, max(wait, time.Second))
	}
	err = c.AwaitServer(ctx, quietConnect)
	if connect.ExitCode(err) == cli.ExitUnreachable && ctx.Err() == nil {
		say("still waiting: " + err.Error())
		if err = c.AwaitServer(ctx, wait); err == nil {
			say(serversAreBack)
		}
	}
	return reportOutages(c.Broker.WaitReady, quietOutage, say), err
}

// reportOutages says when a waiting command has had no server for the time quiet, and when the servers return.
// waitReady is Broker.WaitReady. Nothing is said after stop has returned, which may be called more than once.
func reportOutages(waitReady func(context.Context) error, quiet time.Duration, say func(string)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	lost := false
	look := func() {
		limited, cancel := context.WithTimeout(ctx, quiet)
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
