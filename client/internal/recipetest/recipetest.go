// Package recipetest has the checks that the tests in client/examples and client/fence/fencetest share.
package recipetest

import (
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	"ticketing.internal/client"
)

// ErrOnPurpose is the error of work that a test lets fail.
var ErrOnPurpose = errors.New("the test makes this step fail")

// ExpectError ends the test unless got matches want, which may be nil.
func ExpectError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

// ExpectHeld ends the test unless key is held, and returns the rest of the lease.
func ExpectHeld(t *testing.T, broker *client.Broker, key string) time.Duration {
	t.Helper()
	var refusal *client.TimeoutError
	if _, err := broker.Lock(t.Context(), key, 0, time.Second); !errors.As(err, &refusal) {
		t.Fatalf("a rival for %s gets %v, want a timeout", key, err)
	}
	return refusal.HolderLeft
}

// ExpectFree ends the test unless key can be locked.
func ExpectFree(t *testing.T, broker *client.Broker, key string) {
	t.Helper()
	ticket, err := broker.Lock(t.Context(), key, 0, time.Minute)
	ExpectError(t, err, nil)
	ExpectError(t, ticket.Release(t.Context()), nil)
}

// Ledger is a database in which each piece of work leaves a row.
type Ledger struct {
	*testing.T
	DB *sql.DB
}

// Record returns work that leaves a row with the label.
func Record(label string) func(*sql.Tx) error {
	return func(tx *sql.Tx) error {
		_, err := tx.Exec("INSERT INTO ledger (label) VALUES ($1)", label)
		return err
	}
}

// RecordAndFail returns work that leaves a row with the label, and then fails.
func RecordAndFail(label string) func(*sql.Tx) error {
	return func(tx *sql.Tx) error { return errors.Join(Record(label)(tx), ErrOnPurpose) }
}

// Expect compares the labels of all committed work, in order.
func (l Ledger) Expect(want string) {
	l.Helper()
	var got string
	err := l.DB.QueryRow("SELECT coalesce(string_agg(label, ' ' ORDER BY number), '') FROM ledger").Scan(&got)
	if err != nil || got != want {
		l.Fatalf("the committed work is %q (%v), want %q", got, err, want)
	}
}

// NewLedger returns an empty ledger in a database of PostgreSQL.
func NewLedger(t *testing.T, db *sql.DB) Ledger {
	_, err := db.Exec("DROP TABLE IF EXISTS ledger; CREATE TABLE ledger (number serial, label text)")
	ExpectError(t, err, nil)
	return Ledger{t, db}
}

// AtOnce makes eight concurrent calls, all of which must succeed.
func AtOnce(t *testing.T, call func() error) {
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
