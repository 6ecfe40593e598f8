package examples

import (
	"database/sql"
	"errors"
	"sync/atomic"
	"testing"

	"ticketing.internal/client/internal/recipetest"
)

func TestRecipesWithADatabase(t *testing.T) {
	t.Parallel()
	db := startPostgres(t)
	run := func(name string, test func(recipetest.Ledger)) {
		t.Run(name, func(t *testing.T) {
			must(t, db, "DROP TABLE IF EXISTS done; "+createDone)
			test(recipetest.NewLedger(t, db))
		})
	}
	run("a job with many callers", jobWithManyCallers)
	run("a job behind a paused caller", jobBehindPausedCaller)
	run("a job behind a caller that crashes", jobBehindCrash)
	run("an event that is delivered again", eventDeliveredAgain)
	run("an event after 24 hours", eventAfterADay)
}

func jobWithManyCallers(l recipetest.Ledger) {
	recipetest.ExpectError(l.T, unlessDone(l.Context(), l.DB, "billing", "monday", recipetest.RecordAndFail("failed")),
		recipetest.ErrOnPurpose)
	recipetest.AtOnce(l.T, func() error {
		return unlessDone(l.Context(), l.DB, "billing", "monday", recipetest.Record("monday"))
	})
	recipetest.AtOnce(l.T, func() error {
		return unlessDone(l.Context(), l.DB, "billing", "tuesday", recipetest.Record("tuesday"))
	})
	recipetest.AtOnce(l.T, func() error {
		return unlessDone(l.Context(), l.DB, "report", "monday", recipetest.Record("report"))
	})
	l.Expect("monday tuesday report")
}

// raceJob lets a second caller arrive while the first is paused in its work. Then the first goes on with resume.
func raceJob(l recipetest.Ledger, resume func(*sql.Tx)) (first, second error) {
	result := make(chan error, 1)
	first = unlessDone(l.Context(), l.DB, "billing", "monday", func(tx *sql.Tx) error {
		err := recipetest.Record("first")(tx)
		go func() { result <- unlessDone(l.Context(), l.DB, "billing", "monday", recipetest.Record("second")) }()
		awaitPostgresLock(l.T, l.DB, "NOT granted")
		resume(tx)
		return err
	})
	return first, <-result
}

func jobBehindPausedCaller(l recipetest.Ledger) {
	first, second := raceJob(l, func(*sql.Tx) {})
	recipetest.ExpectError(l.T, errors.Join(first, second), nil)
	l.Expect("first")
}

// crash ends the connection of a transaction, which is all that the database sees of a crash.
func crash(tx *sql.Tx) { tx.Exec("SELECT pg_terminate_backend(pg_backend_pid())") }

func jobBehindCrash(l recipetest.Ledger) {
	first, second := raceJob(l, crash)
	if first == nil {
		l.Error("the caller that has lost its connection reports success")
	}
	recipetest.ExpectError(l.T, second, nil)
	l.Expect("second")
}

func eventDeliveredAgain(l recipetest.Ledger) {
	tooEarly := func() error {
		l.Error("an event was acknowledged that is not committed")
		return nil
	}
	if handleEvent(l.Context(), l.DB, "", recipetest.Record("no-id"), tooEarly) == nil {
		l.Error("an event without an ID is accepted")
	}
	recipetest.ExpectError(l.T, handleEvent(l.Context(), l.DB, "7", recipetest.RecordAndFail("failed"), tooEarly),
		recipetest.ErrOnPurpose)
	crashBeforeCommit := func(tx *sql.Tx) error {
		defer crash(tx)
		return recipetest.Record("crashed")(tx)
	}
	if handleEvent(l.Context(), l.DB, "7", crashBeforeCommit, tooEarly) == nil {
		l.Error("a failed commit is not reported")
	}

	// Eight deliveries arrive at once. Each is acknowledged, whether it was the first or a duplicate.
	var acknowledged atomic.Int32
	recipetest.AtOnce(l.T, func() error {
		return handleEvent(l.Context(), l.DB, "7", recipetest.Record("seven"), func() error {
			acknowledged.Add(1)
			return nil
		})
	})
	if acknowledged.Load() != 8 {
		l.Errorf("%d of 8 deliveries were acknowledged", acknowledged.Load())
	}

	lost := func() error { return recipetest.ErrOnPurpose }
	recipetest.ExpectError(l.T, handleEvent(l.Context(), l.DB, "8", recipetest.Record("eight"), lost),
		recipetest.ErrOnPurpose)
	recipetest.ExpectError(l.T,
		handleEvent(l.Context(), l.DB, "8", recipetest.Record("again"), func() error { return nil }), nil)
	l.Expect("seven eight")
}

func eventAfterADay(l recipetest.Ledger) {
	deliverAll := func() {
		for _, id := range []string{"old", "young"} {
			recipetest.ExpectError(l.T,
				handleEvent(l.Context(), l.DB, id, recipetest.Record(id), func() error { return nil }), nil)
		}
		recipetest.ExpectError(l.T, unlessDone(l.Context(), l.DB, "billing", "old", recipetest.Record("job")), nil)
	}
	deliverAll()
	must(l.T, l.DB, "UPDATE done SET done_at = done_at - interval '24 hours 10 minutes' WHERE id = 'old'")
	must(l.T, l.DB, "UPDATE done SET done_at = done_at - interval '23 hours 50 minutes' WHERE id = 'young'")
	must(l.T, l.DB, forgetEvents)
	deliverAll()
	l.Expect("old young job old")
}
