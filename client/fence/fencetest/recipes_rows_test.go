package fencetest

import (
	"database/sql"
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/client/fence"
	"ticketing.internal/server/servertest"
)

var errOnPurpose = errors.New("the test makes this step fail")

// recipeBlocks returns the Go blocks of docs/guides/recipes.md.
func recipeBlocks(t *testing.T) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guides/recipes.md")
	expectError(t, err, nil)
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks = append(blocks, block[1])
	}
	return blocks
}

func expectError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

func TestRecipesAreThoseOfThePage(t *testing.T) {
	source, err := os.ReadFile("recipes_code_test.go")
	expectError(t, err, nil)
	_, code, _ := strings.Cut(string(source), " compares the two.\n\n")
	if code != strings.Join(recipeBlocks(t), "\n") {
		t.Error("recipes_code_test.go differs from the Go blocks of docs/guides/recipes.md")
	}
}

// ledger is a database in which each piece of work leaves a row.
type ledger struct {
	*testing.T
	db *sql.DB
}

// record returns work that leaves a row with the label.
func record(label string) func(*sql.Tx) error {
	return func(tx *sql.Tx) error {
		_, err := tx.Exec("INSERT INTO ledger (label) VALUES ($1)", label)
		return err
	}
}

// recordAndFail returns work that leaves a row with the label, and then fails.
func recordAndFail(label string) func(*sql.Tx) error {
	return func(tx *sql.Tx) error { return errors.Join(record(label)(tx), errOnPurpose) }
}

// expect compares the labels of all committed work, in order.
func (l ledger) expect(want string) {
	l.Helper()
	var got string
	err := l.db.QueryRow("SELECT coalesce(string_agg(label, ' ' ORDER BY number), '') FROM ledger").Scan(&got)
	if err != nil || got != want {
		l.Fatalf("the committed work is %q (%v), want %q", got, err, want)
	}
}

// atOnce makes eight concurrent calls, all of which must succeed.
func atOnce(t *testing.T, call func() error) {
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			if err := call(); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()
}

func TestRecipesWithADatabase(t *testing.T) {
	t.Parallel()
	db, _ := startPostgres(t)
	must(t, db, createDone)
	must(t, db, "CREATE TABLE ledger (number serial, label text)")
	run := func(name string, test func(ledger)) {
		t.Run(name, func(t *testing.T) {
			must(t, db, "DELETE FROM done; DELETE FROM ledger; DELETE FROM ticketing_fence")
			test(ledger{t, db})
		})
	}
	run("a job with many callers", jobWithManyCallers)
	run("a job behind a paused caller", jobBehindPausedCaller)
	run("a job behind a caller that crashes", jobBehindCrash)
	run("an event that is delivered again", eventDeliveredAgain)
	run("an event after 24 hours", eventAfterADay)
	run("a fenced write", fencedWrite)
	run("a worker that releases", workerReleases)
	run("a worker that is late", workerIsLate)
}

func jobWithManyCallers(l ledger) {
	expectError(l.T, unlessDone(l.Context(), l.db, "billing", "monday", recordAndFail("failed")), errOnPurpose)
	atOnce(l.T, func() error { return unlessDone(l.Context(), l.db, "billing", "monday", record("monday")) })
	atOnce(l.T, func() error { return unlessDone(l.Context(), l.db, "billing", "tuesday", record("tuesday")) })
	atOnce(l.T, func() error { return unlessDone(l.Context(), l.db, "report", "monday", record("report")) })
	l.expect("monday tuesday report")
}

// raceJob lets a second caller arrive while the first is paused in its work. Then the first goes on with resume.
func raceJob(l ledger, resume func(*sql.Tx)) (first, second error) {
	result := make(chan error, 1)
	first = unlessDone(l.Context(), l.db, "billing", "monday", func(tx *sql.Tx) error {
		err := record("first")(tx)
		go func() { result <- unlessDone(l.Context(), l.db, "billing", "monday", record("second")) }()
		awaitWaiter(l.T, l.db, postgresWaiters)
		resume(tx)
		return err
	})
	return first, <-result
}

func jobBehindPausedCaller(l ledger) {
	first, second := raceJob(l, func(*sql.Tx) {})
	expectError(l.T, errors.Join(first, second), nil)
	l.expect("first")
}

// crash ends the connection of a transaction, which is all that the database sees of a crash.
func crash(tx *sql.Tx) { tx.Exec("SELECT pg_terminate_backend(pg_backend_pid())") }

func jobBehindCrash(l ledger) {
	first, second := raceJob(l, crash)
	if first == nil {
		l.Error("the caller that has lost its connection reports success")
	}
	expectError(l.T, second, nil)
	l.expect("second")
}

func eventDeliveredAgain(l ledger) {
	tooEarly := func() error {
		l.Error("an event was acknowledged that is not committed")
		return nil
	}
	if handleEvent(l.Context(), l.db, "", record("no-id"), tooEarly) == nil {
		l.Error("an event without an ID is accepted")
	}
	expectError(l.T, handleEvent(l.Context(), l.db, "7", recordAndFail("failed"), tooEarly), errOnPurpose)
	crashBeforeCommit := func(tx *sql.Tx) error {
		defer crash(tx)
		return record("crashed")(tx)
	}
	if handleEvent(l.Context(), l.db, "7", crashBeforeCommit, tooEarly) == nil {
		l.Error("a failed commit is not reported")
	}

	// Eight deliveries arrive at once. Each is acknowledged, whether it was the first or a duplicate.
	var acknowledged atomic.Int32
	atOnce(l.T, func() error {
		return handleEvent(l.Context(), l.db, "7", record("seven"), func() error {
			acknowledged.Add(1)
			return nil
		})
	})
	if acknowledged.Load() != 8 {
		l.Errorf("%d of 8 deliveries were acknowledged", acknowledged.Load())
	}

	lost := func() error { return errOnPurpose }
	expectError(l.T, handleEvent(l.Context(), l.db, "8", record("eight"), lost), errOnPurpose)
	expectError(l.T, handleEvent(l.Context(), l.db, "8", record("again"), func() error { return nil }), nil)
	l.expect("seven eight")
}

func eventAfterADay(l ledger) {
	deliverAll := func() {
		for _, id := range []string{"old", "young"} {
			expectError(l.T, handleEvent(l.Context(), l.db, id, record(id), func() error { return nil }), nil)
		}
		expectError(l.T, unlessDone(l.Context(), l.db, "billing", "old", record("job")), nil)
	}
	deliverAll()
	must(l.T, l.db, "UPDATE done SET done_at = done_at - interval '24 hours 10 minutes' WHERE id = 'old'")
	must(l.T, l.db, "UPDATE done SET done_at = done_at - interval '23 hours 50 minutes' WHERE id = 'young'")
	must(l.T, l.db, forgetEvents)
	deliverAll()
	l.expect("old young job old")
}

func fencedWrite(l ledger) {
	expectError(l.T, fenced(l.Context(), l.db, "account", 43, recordAndFail("43")), errOnPurpose)
	expectError(l.T, fenced(l.Context(), l.db, "account", 42, record("42")), nil)
	expectError(l.T, fenced(l.Context(), l.db, "account", 41, record("41")), fence.ErrStale)
	l.expect("42")
}

// submitAsJSON submits from a process that then exits. It returns the message as a worker reads it, after a parser
// that has only floating-point numbers has passed it on.
func submitAsJSON(t *testing.T, server *servertest.Server, id string, enqueueResult error) (held heldLock) {
	t.Helper()
	convert := func(from, to any) {
		text, err := json.Marshal(from)
		expectError(t, errors.Join(err, json.Unmarshal(text, to)), nil)
	}
	web := server.Broker()
	defer web.Close()
	expectError(t, submit(t.Context(), web, id, "video", func(message heldLock) error {
		var fields map[string]any
		convert(message, &fields)
		convert(fields, &held)
		return enqueueResult
	}), enqueueResult)
	return held
}

// expectHeld fails unless the key is held, and returns how much of the lease is left.
func expectHeld(t *testing.T, broker *client.Broker, key string) time.Duration {
	t.Helper()
	var refusal *client.TimeoutError
	if _, err := broker.Lock(t.Context(), key, 0, time.Second); !errors.As(err, &refusal) {
		t.Fatalf("a rival for %s gets %v, want a timeout", key, err)
	}
	return refusal.HolderLeft
}

func expectFree(t *testing.T, broker *client.Broker, key string) {
	t.Helper()
	ticket, err := broker.Lock(t.Context(), key, 0, time.Minute)
	expectError(t, err, nil)
	expectError(t, ticket.Release(t.Context()), nil)
}

func workerReleases(l ledger) {
	server := servertest.Start(l.T)
	worker := server.Broker()
	held := submitAsJSON(l.T, server, "first", errOnPurpose) // The message was sent, but the queue's answer was lost.
	expectHeld(l.T, worker, "video")
	expectError(l.T, finish(l.Context(), worker, l.db, held, recordAndFail("failed")), errOnPurpose)
	expectHeld(l.T, worker, "video")
	atOnce(l.T, func() error {
		// One Broker refuses a release that it is sending already. The example says to retry after such an error.
		for deadline := time.Now().Add(patience); ; {
			err := finish(l.Context(), worker, l.db, held, record("first"))
			if !errors.Is(err, client.ErrUnconfirmed) || time.Now().After(deadline) {
				return err
			}
		}
	})
	expectFree(l.T, worker, "video")

	// A late duplicate neither repeats the work nor releases the next lock.
	next := submitAsJSON(l.T, server, "next", nil)
	expectError(l.T, finish(l.Context(), worker, l.db, held, record("duplicate")), nil)
	expectHeld(l.T, worker, "video")
	expectError(l.T, finish(l.Context(), worker, l.db, next, record("next")), nil)
	l.expect("first next")
}

func workerIsLate(l ledger) {
	server := servertest.Start(l.T)
	worker := server.Broker()
	late := submitAsJSON(l.T, server, "late", nil)
	server.EndLease("video")
	next := submitAsJSON(l.T, server, "next", nil)
	expectError(l.T, finish(l.Context(), worker, l.db, next, func(tx *sql.Tx) error {
		server.EndLease("video") // This lease ends in the middle of the work, but no later holder has written.
		return record("next")(tx)
	}), nil)

	// Two deliveries of the stale message each submit the work again.
	expectError(l.T, finish(l.Context(), worker, l.db, late, record("late")), fence.ErrStale)
	first := submitAsJSON(l.T, server, late.ID, nil)
	expectError(l.T, finish(l.Context(), worker, l.db, first, record("again")), nil)
	second := submitAsJSON(l.T, server, late.ID, nil)
	expectError(l.T, finish(l.Context(), worker, l.db, second, record("twice")), nil)
	expectFree(l.T, worker, "video")
	l.expect("next again")
}
