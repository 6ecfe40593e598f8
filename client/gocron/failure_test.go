//go:build linux || darwin

package gocronlock_test

import (
	"errors"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"ticketing.internal/client"
	gocronlock "ticketing.internal/client/gocron"
	"ticketing.internal/server/servertest"
)

// Each job has listeners of its own, which would replace one of the scheduler.
func TestOnlyAJobThatHasSucceededIsDone(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	for name, test := range map[string]struct {
		task func() error
		want error // want is what the next instance gets.
	}{
		"success": {func() error { return nil }, gocronlock.ErrSkipped},
		"error":   {func() error { return errors.New("failed") }, nil},
		"panic":   {func() error { panic("a bug") }, nil},
	} {
		locker := newLocker(t, server.Broker(), nil)
		scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker), gocron.WithMonitorStatus(locker))
		if err != nil {
			t.Fatal(err)
		}
		began := make(chan struct{})
		_, err = scheduler.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()),
			gocron.NewTask(func() error { close(began); return test.task() }), gocron.WithName(name),
			gocron.WithEventListeners(
				gocron.AfterJobRunsWithError(func(uuid.UUID, string, error) {}),
				gocron.AfterJobRunsWithPanic(func(uuid.UUID, string, any) {})))
		if err != nil {
			t.Fatal(err)
		}
		scheduler.Start()
		<-began
		if err := scheduler.Shutdown(); err != nil {
			t.Fatal(err)
		}
		if err := lockAndUnlock(t, newLocker(t, server.Broker(), nil), name); !errors.Is(err, test.want) {
			t.Errorf("after the %s, the next instance gets %v; want %v", name, err, test.want)
		}
	}
}

// gocron defers Unlock, and recovers a panic only if the job has a listener for that.
func TestAnUnrecoveredPanicIsAFailure(t *testing.T) {
	t.Parallel()
	byName := map[string]client.OnceOptions{"job": {Round: longRound, Window: 20 * time.Second}}
	locker := newLocker(t, servertest.Start(t).Broker(), byName)
	func() {
		defer func() { _ = recover() }()
		lock, err := locker.Lock(t.Context(), "job")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = lock.Unlock(t.Context()) }()
		panic("a bug")
	}()
	if err := lockAndUnlock(t, locker, "job"); err != nil {
		t.Errorf("the next run gets %v", err)
	}
}

// gocron unlocks without a call of the monitor if BeforeJobRunsSkipIfBeforeFuncErrors has skipped the job.
func TestAJobThatNeverBeganIsNotDone(t *testing.T) {
	t.Parallel()
	byName := map[string]client.OnceOptions{"job": {Round: longRound, Window: 20 * time.Second}}
	locker := newLocker(t, servertest.Start(t).Broker(), byName)
	locker.RecordJobTimingWithStatus(time.Time{}, time.Time{}, uuid.Nil, "earlier", nil, gocron.Success, nil)
	for range 2 {
		if err := lockAndUnlock(t, locker, "job"); err == nil || errors.Is(err, gocronlock.ErrSkipped) {
			t.Errorf("got %v, want a failure", err)
		}
	}
}
