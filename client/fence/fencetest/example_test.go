package fencetest

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/client/fence"
	"ticketing.internal/server/servertest"
)

// The first example of the README begins here.

const createTables = `
	CREATE TABLE seats (free int NOT NULL);
	INSERT INTO seats VALUES (100);
	CREATE TABLE sales (order_id text PRIMARY KEY)`

var errSoldOut = errors.New("sold out")

// sellSeat returns nil if the order has its seat. If errors.Is(err, errSoldOut), no seat is left.
// After any other error, retry a few times with the same orderID.
func sellSeat(ctx context.Context, broker *client.Broker, db *sql.DB, orderID string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // in case the database hangs
	defer cancel()

	// Queue for at most half of the buyer's time, so that the rest is left for the sale.
	const longestWait, lease = 2 * time.Second, 3 * time.Second
	deadline, _ := ctx.Deadline()
	timeLeft := max(time.Until(deadline), 0)
	wait := min(timeLeft/2, longestWait)

	ticket, err := broker.Lock(ctx, "seats", wait, lease)
	if err != nil {
		return err
	}
	defer ticket.Release(ctx) // A committed sale stands, even if the release fails.
	return recordSale(ctx, db, ticket, orderID)
}

func recordSale(ctx context.Context, db *sql.DB, t *client.Ticket, orderID string) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	// If this process freezes or its machine vanishes, the database lets the next holder go on.
	const limitIdleTime = "SET LOCAL idle_in_transaction_session_timeout = '3s'"
	if _, err := tx.ExecContext(ctx, limitIdleTime); err != nil {
		return err
	}
	if err := fence.Check(ctx, tx, t.Key(), t.Token()); err != nil {
		return err // fence.ErrStale: a later holder has written
	}
	var free int
	var soldBefore bool
	const query = "SELECT free, EXISTS (SELECT FROM sales WHERE order_id = $1) FROM seats"
	if err := tx.QueryRowContext(ctx, query, orderID).Scan(&free, &soldBefore); err != nil {
		return err
	}
	if soldBefore {
		return nil
	}
	if free == 0 {
		return errSoldOut
	}
	if _, err := tx.ExecContext(ctx, "UPDATE seats SET free = $1", free-1); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "INSERT INTO sales VALUES ($1)", orderID); err != nil {
		return err
	}
	return tx.Commit()
}

func TestTheReadmeShowsTheTestedExamples(t *testing.T) {
	page, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	files := []string{"example_test.go", "example_mysql_test.go"}
	examples := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllSubmatch(page, -1)
	if len(examples) != len(files) {
		t.Fatalf("the README has %d examples, want %d", len(examples), len(files))
	}
	for i, file := range files {
		if source, err := os.ReadFile(file); !strings.Contains(string(source), string(examples[i][1])) {
			t.Errorf("the README's example differs from %s (%v)", file, err)
		}
	}
}

// lastSeat has one seat left. The first buyer reads that, and is held up before its write until its lease has ended
// and the second buyer is at work.
func lastSeat(t *testing.T, db *sql.DB) {
	must(t, db, createTables+"; UPDATE seats SET free = 1")
	holdUp, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer holdUp.Rollback()
	if _, err := holdUp.Exec("LOCK TABLE seats IN SHARE MODE"); err != nil { // Reads pass, and writes wait.
		t.Fatal(err)
	}
	server := servertest.Start(t)
	broker := server.Broker()
	first, second := make(chan error, 1), make(chan error, 1)
	go func() { first <- sellSeat(t.Context(), broker, db, "first") }()
	awaitWaiter(t, db, postgresWaiters)
	server.EndLease("seats")
	go func() { second <- sellSeat(t.Context(), broker, db, "second") }()
	awaitWaiter(t, db, "SELECT count(*) / 2 FROM pg_locks WHERE NOT granted")
	holdUp.Rollback()

	if err := <-first; err != nil {
		t.Errorf("the first buyer gets %v, although its sale is committed", err)
	}
	if err := <-second; !errors.Is(err, errSoldOut) {
		t.Errorf("the second buyer gets %v, want \"sold out\"", err)
	}

	// A retry confirms the sale and takes no seat, whether or not seats are left.
	for _, want := range []int{0, 5} {
		if _, err := db.Exec("UPDATE seats SET free = $1", want); err != nil {
			t.Fatal(err)
		}
		if err := sellSeat(t.Context(), broker, db, "first"); err != nil {
			t.Errorf("with %d free seats, the retry gets %v", want, err)
		}
		var free int
		if err := db.QueryRow("SELECT free FROM seats").Scan(&free); err != nil || free != want {
			t.Errorf("the retry leaves %d of %d seats: %v", free, want, err)
		}
	}
}
