//go:build linux || darwin

package gocronlock_test

import (
	"context"
	"log"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"ticketing.internal/server/servertest"
)

// countingLocker counts the calls of Lock that have returned.
type countingLocker struct {
	gocron.Locker
	calls atomic.Int32
}

func (c *countingLocker) Lock(ctx context.Context, name string) (gocron.Lock, error) {
	defer c.calls.Add(1)
	return c.Locker.Lock(ctx, name)
}

// This test replaces the default logger, so it is not parallel.
func TestJobsThatShareANameAreLoggedOnce(t *testing.T) {
	lines := make(logLines, 64)
	defer log.SetOutput(log.Writer())
	log.SetOutput(lines)
	monitor := newLocker(t, servertest.Start(t).Broker(), nil)
	locker := &countingLocker{Locker: monitor}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker), gocron.WithMonitorStatus(monitor))
	if err != nil {
		t.Fatal(err)
	}
	defer scheduler.Shutdown()
	every, task := gocron.DurationJob(10*time.Millisecond), gocron.NewTask(func() {})
	awaitCalls := func(_ gocron.Job, err error) {
		if err != nil {
			t.Fatal(err)
		}
		locker.calls.Store(0)
		scheduler.Start()
		eventually(t, "the jobs have asked again", func() bool { return locker.calls.Load() > 10 })
	}

	first, err := scheduler.NewJob(every, task)
	awaitCalls(first, err)
	awaitCalls(scheduler.Update(first.ID(), every, task))
	awaitCalls(first, scheduler.StopJobs())
	if len(lines) > 0 {
		t.Fatalf("one job gets the warning %q", <-lines)
	}
	awaitCalls(scheduler.NewJob(every, task))
	if len(lines) != 1 || !strings.Contains(<-lines, "WithName") {
		t.Errorf("two jobs do not get exactly one warning that names WithName")
	}
}
