package fencetest

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"ticketing.internal/client"
	"ticketing.internal/client/fence"
	"ticketing.internal/client/internal/recipetest"
	"ticketing.internal/server/servertest"
)

// longestPause is how long a frozen holder may hold up the next one. The examples need 3 s.
const longestPause = 5 * time.Second

// overtake stands for a holder that is frozen: it does nothing until the next holder has written.
func overtake(t *testing.T, within time.Duration, nextHolder func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	if err := nextHolder(ctx); err != nil {
		t.Errorf("the next holder has not written within %v: %v", within, err)
	}
}

// beforeUpdate is a tracer of pgx that is called before each UPDATE is sent.
type beforeUpdate func()

func (f beforeUpdate) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (f beforeUpdate) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if strings.HasPrefix(query.SQL, "UPDATE") {
		f()
	}
	return ctx
}

// PostgreSQL has its default here, which is to wait for an idle transaction for ever.
func TestFrozenHoldersOnPostgreSQL(t *testing.T) {
	t.Parallel()
	db, source := startPostgres(t)
	must(t, db, createTables)
	must(t, db, createDone)
	t.Run("a buyer", func(t *testing.T) { frozenBuyer(t, db, source) })
	t.Run("a leader", func(t *testing.T) { frozenLeader(recipetest.NewLedger(t, db)) })
	t.Run("a worker", func(t *testing.T) { frozenWorker(recipetest.NewLedger(t, db)) })
	t.Run("a buyer who is only slow", func(t *testing.T) { slowBuyer(t, db) })
}

func expectSales(t *testing.T, db *sql.DB, want string) {
	t.Helper()
	var got string
	if err := db.QueryRow("SELECT string_agg(order_id, ' ') FROM sales").Scan(&got); err != nil || got != want {
		t.Errorf("the sales are %q (%v), want %q", got, err, want)
	}
}

func frozenBuyer(t *testing.T, db *sql.DB, source string) {
	broker := servertest.Start(t).Broker()
	buyAndRetry := func(ctx context.Context) error {
		for {
			if err := sellSeat(ctx, broker, db, "next"); !errors.Is(err, client.ErrTimeout) {
				return err
			}
		}
	}
	config, err := pgx.ParseConfig(source)
	recipetest.ExpectError(t, err, nil)
	config.Tracer = beforeUpdate(func() { overtake(t, longestPause, buyAndRetry) })
	freezing := stdlib.OpenDB(*config)
	defer freezing.Close()
	if sellSeat(t.Context(), broker, freezing, "frozen") == nil {
		t.Error("the frozen buyer is told that it has a seat")
	}
	expectSales(t, db, "next")
}

func slowBuyer(t *testing.T, db *sql.DB) {
	must(t, db, "TRUNCATE sales, ticketing_fence")
	must(t, db, "CREATE RULE outlast_the_lease AS ON UPDATE TO seats DO ALSO SELECT pg_sleep(3.5)")
	recipetest.ExpectError(t, sellSeat(t.Context(), servertest.Start(t).Broker(), db, "slow"), nil)
	expectSales(t, db, "slow")
}

func frozenLeader(l recipetest.Ledger) {
	const lease = 3 * time.Second
	server := servertest.Start(l.T)
	leader, standby := server.Broker(), server.Broker()
	takeOver := func(ctx context.Context) error {
		return standby.Lead(ctx, "job", client.Forever, lease, func(ctx context.Context, won *client.Leadership) error {
			return fenced(ctx, l.DB, "job", won.Token(), recipetest.Record("standby"))
		})
	}
	lead, err := leader.TakeLead(l.Context(), "job", patience, lease)
	recipetest.ExpectError(l.T, err, nil)
	err = fenced(l.Context(), l.DB, "job", lead.Token(), func(tx *sql.Tx) error {
		lead.LeaveToLease() // A frozen process does not extend its lead.
		overtake(l.T, lease+longestPause, takeOver)
		return recipetest.Record("frozen")(tx)
	})
	if err == nil {
		l.Error("the frozen leader is told that it has written")
	}
	l.Expect("standby")
}

func frozenWorker(l recipetest.Ledger) {
	server := servertest.Start(l.T)
	worker := server.Broker()
	err := finish(l.Context(), worker, l.DB, submitAsJSON(l.T, server, "frozen", nil), func(tx *sql.Tx) error {
		server.EndLease("video")
		next := submitAsJSON(l.T, server, "next", nil)
		overtake(l.T, longestPause, func(ctx context.Context) error {
			return finish(ctx, worker, l.DB, next, recipetest.Record("next"))
		})
		return recipetest.Record("frozen")(tx)
	})
	if err == nil {
		l.Error("the frozen worker is told that it has written")
	}
	l.Expect("next")
}

func frozenOnMySQL(t *testing.T, db *sql.DB) {
	nothing := func(*sql.Tx) error { return nil }
	err := fencedOnMySQL(t.Context(), db, "frozen", 41, func(*sql.Tx) error {
		overtake(t, longestPause, func(ctx context.Context) error {
			return fencedOnMySQL(ctx, db, "frozen", 42, nothing)
		})
		return nil
	})
	if err == nil {
		t.Error("the frozen holder has committed")
	}
}

// idleAfterFencing checks that the timeout does not reach the next user of the connection, however the work has ended.
func idleAfterFencing(t *testing.T, source string) {
	for name, outcome := range map[string]error{
		"commit": nil, "failure": recipetest.ErrOnPurpose, "cancellation": context.Canceled,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := open(t, "mysql", source)
			db.SetMaxOpenConns(1)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			err := fencedOnMySQL(ctx, db, name, 41, func(*sql.Tx) error {
				if outcome == context.Canceled {
					cancel()
				}
				return outcome
			})
			recipetest.ExpectError(t, err, outcome)

			conn, err := db.Conn(t.Context()) // The pool would hide a closed connection by opening another.
			recipetest.ExpectError(t, err, nil)
			defer conn.Close()
			recipetest.ExpectError(t, conn.PingContext(t.Context()), nil)
			<-time.After(4 * time.Second)
			recipetest.ExpectError(t, conn.PingContext(t.Context()), nil)
		})
	}
}

// frozenOnMariaDB tries the variable that the README names for all connections.
func frozenOnMariaDB(t *testing.T, db *sql.DB, source string) {
	frozen, err := open(t, "mysql", source+"?idle_transaction_timeout=3").BeginTx(t.Context(), nil)
	recipetest.ExpectError(t, err, nil)
	recipetest.ExpectError(t, fence.MySQL.Check(t.Context(), frozen, "idle", 41), nil)
	overtake(t, longestPause, func(ctx context.Context) error {
		return fencedOnMySQL(ctx, db, "idle", 42, func(*sql.Tx) error { return nil })
	})
	if frozen.Commit() == nil {
		t.Error("the frozen holder has committed")
	}
}
