package examples

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/client/internal/recipetest"
	"ticketing.internal/server/servertest"
)

func TestRecipeOfSlotsAdmitsThree(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	const callers = 6
	entered, leave, results := make(chan bool, callers), make(chan bool), make(chan error, callers)
	var brokers []*client.Broker
	for range callers {
		broker := server.Broker()
		brokers = append(brokers, broker)
		go func() {
			results <- withSlot(ctx, broker, "billing/export", 3, func(context.Context) error {
				entered <- true
				<-leave
				return nil
			})
		}()
	}
	admit := func() {
		t.Helper()
		select {
		case <-entered:
		case <-ctx.Done():
			t.Fatal("nobody takes the free slot")
		}
	}
	// expectFull waits until the callers outside have been refused six more times each.
	expectFull := func(outside uint64) {
		t.Helper()
		refusals := func() (sum uint64) {
			for _, broker := range brokers {
				sum += broker.Stats().TimedOut
			}
			return sum
		}
		for goal := refusals() + 6*outside; refusals() < goal; <-time.After(10 * time.Millisecond) {
			recipetest.ExpectError(t, ctx.Err(), nil)
		}
		if len(entered) > 0 {
			t.Fatal("a caller works although all slots are held")
		}
	}

	admit()
	admit()
	admit()
	expectFull(3)
	leave <- true
	recipetest.ExpectError(t, <-results, nil)
	admit()
	expectFull(2)
	server.EndLease("billing/export-0") // Its holder is paused, and is no longer counted.
	admit()
	expectFull(1)

	close(leave)
	failed := 0
	for range callers - 1 {
		if err := <-results; err != nil {
			recipetest.ExpectError(t, err, client.ErrNotHeld)
			failed++
		}
	}
	if failed != 1 || len(entered) != 1 {
		t.Errorf("%d callers hear of a lost slot, and %d enter at the end, want 1 and 1", failed, len(entered))
	}
}

func TestRecipeOfSlotsEnds(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t, servertest.Env("TICKETING_TOKEN=tk-only:billing/@0123456789abcdef"))
	broker := server.Broker()

	// The work may time out on a lock of its own. That must not look like a slot that is held.
	runs := 0
	recipetest.ExpectError(t, withSlot(t.Context(), broker, "billing/export", 3, func(context.Context) error {
		if runs++; runs > 1 {
			return recipetest.ErrOnPurpose
		}
		return client.ErrTimeout
	}), client.ErrTimeout)

	// The work gets the context of the lock, which ends with the lease or, as here, with the Broker.
	closing := server.Broker()
	withSlot(t.Context(), closing, "billing/export", 3, func(ctx context.Context) error {
		closing.Close()
		select {
		case <-ctx.Done():
		case <-time.After(patience):
			t.Error("the context of the work outlives the lock")
		}
		return nil
	})

	// A caller gives up with its context.
	for slot := range 3 {
		broker.Lock(t.Context(), fmt.Sprint("billing/export-", slot), 0, time.Minute) // One is held already.
	}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	err := withSlot(ctx, broker, "billing/export", 3, func(context.Context) error { return nil })
	recipetest.ExpectError(t, err, context.DeadlineExceeded)
}

func TestRecipeWithAMargin(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	broker, rival := server.Broker(), server.Broker()

	// The call must stop 40 s before the server frees the key. A second caller waits until the call has succeeded.
	second := make(chan error, 1)
	recipetest.ExpectError(t, withMargin(t.Context(), broker, "api", func(ctx context.Context) error {
		left := recipetest.ExpectHeld(t, rival, "api")
		deadline, limited := ctx.Deadline()
		if margin := left - time.Until(deadline); !limited || margin < 40*time.Second {
			t.Errorf("the call may go on until %v before the end of the lease", margin)
		}
		go func() {
			second <- withMargin(t.Context(), rival, "api", func(context.Context) error {
				return recipetest.ErrOnPurpose
			})
		}()
		server.AwaitWaiters(1)
		return nil
	}), nil)

	// The request of the second caller has failed, and may still arrive.
	recipetest.ExpectError(t, <-second, recipetest.ErrOnPurpose)
	recipetest.ExpectHeld(t, broker, "api")

	// A call that has succeeded is not reported as failed, because its caller would repeat it.
	recipetest.ExpectError(t, withMargin(t.Context(), broker, "mail", func(context.Context) error {
		server.EndLease("mail")
		return nil
	}), nil)
}

func TestRecipeOfSeveralKeys(t *testing.T) {
	t.Parallel()
	broker := servertest.Start(t).Broker()
	keys := []string{"account-2", "account-1", "account-2"}
	recipetest.ExpectError(t,
		withKeys(t.Context(), broker, keys, func(_ context.Context, tickets []*client.Ticket) error {
			if len(tickets) != 2 || tickets[0].Key() != "account-1" || tickets[1].Key() != "account-2" {
				t.Errorf("the job gets the tickets %v", tickets)
			}
			if left := recipetest.ExpectHeld(t, broker, "account-1"); left > 4*time.Second {
				t.Errorf("a crash would block the account for %v", left)
			}
			recipetest.ExpectHeld(t, broker, "account-2")
			return nil
		}), nil)
	recipetest.ExpectFree(t, broker, "account-1")
	recipetest.ExpectFree(t, broker, "account-2")
}

func TestRecipeOfSeveralKeysKeepsACommitWhoseLockIsLost(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	broker := server.Broker()
	commit := func(context.Context, []*client.Ticket) error {
		server.EndLease("a")
		return nil
	}
	recipetest.ExpectError(t, withKeys(t.Context(), broker, []string{"a", "b"}, commit), nil)
	recipetest.ExpectFree(t, broker, "b")
}

func TestRecipeOfSeveralKeysGivesTheFirstBackIfTheSecondFails(t *testing.T) {
	t.Parallel()
	broker := servertest.Start(t).Broker()
	job := func(context.Context, []*client.Ticket) error { return recipetest.ErrOnPurpose }
	recipetest.ExpectError(t, withKeys(t.Context(), broker, []string{"a", "no key"}, job), client.ErrInvalid)
	recipetest.ExpectFree(t, broker, "a")
}

func TestRecipeOfSeveralKeysReturnsTheResultOfTheJobInAnOutage(t *testing.T) {
	t.Parallel()
	for _, result := range []error{nil, recipetest.ErrOnPurpose} {
		t.Run(fmt.Sprint(result), func(t *testing.T) {
			t.Parallel()
			server := servertest.Start(t)
			job := func(context.Context, []*client.Ticket) error {
				server.Nodes[0].Kill()
				return result
			}
			recipetest.ExpectError(t, withKeys(t.Context(), server.Broker(), []string{"a", "b", "c"}, job), result)
		})
	}
}

func TestRecipeOfTheLogTellsWhoHeldAKey(t *testing.T) {
	t.Parallel()
	broker := servertest.Start(t).Broker()
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	for _, result := range []error{recipetest.ErrOnPurpose, nil} {
		recipetest.ExpectError(t, withLog(t.Context(), broker, logger, "report", func(context.Context) error {
			logger.Info("working")
			return result
		}), result)
	}
	hold := regexp.MustCompile(`"lock taken" key=report token=(\d+) until=\S+\n.*working\n` +
		`.*"work ended" key=report token=(\d+)\n`)
	holds := hold.FindAllStringSubmatch(log.String(), -1)
	if len(holds) != 2 || holds[0][1] != holds[0][2] || holds[1][1] != holds[1][2] || holds[0][1] == holds[1][1] {
		t.Errorf("the log does not show two holds, each with its own token:\n%s", &log)
	}
}

// slowLog stands for a log whose write returns only when the context of the work has ended.
type slowLog struct{ endContext func() }

func (l slowLog) Write(line []byte) (int, error) {
	l.endContext()
	return len(line), nil
}

func TestRecipeOfTheLogStartsNoWorkAfterASlowWrite(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	logger := slog.New(slog.NewTextHandler(slowLog{cancel}, nil))
	err := withLog(ctx, servertest.Start(t).Broker(), logger, "report", func(context.Context) error {
		t.Error("the work has begun after its context had ended")
		return nil
	})
	recipetest.ExpectError(t, err, context.Canceled)
}

func TestRecipeOfSeveralClustersKeepsEachKeyOnOne(t *testing.T) {
	t.Parallel()
	var mine, theirs []*client.Broker
	for range 3 {
		server := servertest.Start(t)
		mine, theirs = append(mine, server.Broker()), append(theirs, server.Broker())
	}
	used := map[*client.Broker]bool{}
	for n := range 30 {
		key := fmt.Sprint("order-", n)
		_, err := brokerFor(key, mine).Lock(t.Context(), key, patience, 4*time.Minute)
		recipetest.ExpectError(t, err, nil)
		used[brokerFor(key, mine)] = true
		recipetest.ExpectError(t, brokerFor(key, theirs).WaitReady(t.Context()), nil)
		_, err = brokerFor(key, theirs).Lock(t.Context(), key, 0, time.Minute)
		recipetest.ExpectError(t, err, client.ErrTimeout)
	}
	if len(used) != len(mine) {
		t.Errorf("the keys are on %d of %d servers", len(used), len(mine))
	}
}
