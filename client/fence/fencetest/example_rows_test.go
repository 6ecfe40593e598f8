package fencetest

import (
	"context"
	"database/sql"
	"errors"
)

// This example runs a job, or handles an event, at most once. It needs PostgreSQL, and no lock.

// createDone makes the table that remembers which work is done.
const createDone = `CREATE TABLE done (
	name    text NOT NULL,
	id      text NOT NULL,
	done_at timestamptz NOT NULL DEFAULT now(),
	PRIMARY KEY (name, id)
)`

// unlessDone commits work at most once for each name and id. Let the ID name what the run is for, as in
// unlessDone(ctx, db, "billing", "2026-12-25", bill). Take the date in one time zone on all instances, and keep the ID
// when you retry after midnight.
//
// Any instance may call this at any time. A second caller waits at the INSERT until the first transaction has ended. It
// then skips the work if the first caller has committed, and otherwise does the work. So you may retry after any error,
// and a call every hour makes up for a missed run. At repeatable read or serializable, the caller that has waited gets
// SQLSTATE 40001, and its retry skips the work. Set idle_in_transaction_session_timeout, or a caller that is paused
// inside its transaction blocks the other callers.
//
// Only what work writes through tx happens once. An email or a call to an API is repeated if the process crashes before
// the commit. Send the name and ID with such a call as its idempotency key, if the receiver supports one.
func unlessDone(ctx context.Context, db *sql.DB, name, id string, work func(*sql.Tx) error) error {
	if id == "" {
		return errors.New("the work has no ID")
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	result, err := tx.ExecContext(ctx,
		"INSERT INTO done (name, id) VALUES ($1, $2) ON CONFLICT DO NOTHING", name, id)
	if err != nil {
		return err
	}
	if inserted, err := result.RowsAffected(); err != nil || inserted == 0 {
		return err // nil if the work was done before
	}
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// handleEvent applies an event once, however often a queue or a webhook delivers it. The ID is the one that the sender
// gave the event. A crash causes another delivery, and never loses the event. Events with different IDs can still be
// handled in any order, or at the same time.
func handleEvent(ctx context.Context, db *sql.DB, id string,
	apply func(*sql.Tx) error, acknowledge func() error) error {
	if err := unlessDone(ctx, db, "order-events", id, apply); err != nil {
		return err // The event is not acknowledged, so the sender delivers it again.
	}
	return acknowledge()
}

// forgetEvents forgets the IDs of events after 24 hours, if you run it every hour. Keep the rows for longer than the
// sender retries, or a late duplicate is handled again.
const forgetEvents = `DELETE FROM done WHERE name = 'order-events' AND done_at < now() - interval '24 hours'`
