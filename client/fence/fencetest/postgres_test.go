package fencetest

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"

	"ticketing.internal/client/fence"
)

const postgresWaiters = `SELECT count(*) FROM pg_locks WHERE NOT granted`

func TestPostgreSQL(t *testing.T) {
	t.Parallel()
	db, source := startPostgres(t)
	t.Run("schema at once", func(t *testing.T) {
		schemaAtOnce(t, fence.PostgreSQL, "postgres", source)
		schemaAtOnce(t, fence.PostgreSQL, "pgx", source)
	})
	t.Run("schema behind an open transaction", func(t *testing.T) { schemaBehindTransaction(t, db) })
	t.Run("a role that may not create", func(t *testing.T) { limitedRole(t, db, source) })
	t.Run("a token as typed text", func(t *testing.T) { tokenAsText(t, db) })
	t.Run("keys in opposite orders", func(t *testing.T) { deadlock(t, db) })
	t.Run("the last seat", func(t *testing.T) { lastSeat(t, db) })

	pool, err := pgxpool.New(t.Context(), fmt.Sprintf("%s pool_max_conns=%d", source, stressWorkers))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	d := database{
		db:      db,
		dialect: fence.PostgreSQL,
		levels:  levels,
		heading: "PostgreSQL",
		drivers: map[string]beginFunc{
			"pq":                   throughSQL(db, fence.Check),
			"pgx":                  throughPgx(pool),
			"pgx for database-sql": throughSQL(open(t, "pgx", source), fence.PostgreSQL.Check),
		},
		retry:       func(err error, level sql.IsolationLevel) bool { return snapshots(level) && serialization(err) },
		awaitWaiter: func(t *testing.T) { awaitWaiter(t, db, postgresWaiters) },
	}
	d.run(t)
	t.Run("several tables", func(t *testing.T) { postgresTables(t, &d, source) })
	t.Run("a million keys", func(t *testing.T) { millionKeys(t, db) })
}

// serialization reports whether the whole transaction is to be run again.
func serialization(err error) bool {
	var e interface{ SQLState() string }
	return errors.As(err, &e) && e.SQLState() == "40001"
}

// snapshots reports whether the level sees the database as it was at the transaction's first statement.
func snapshots(level sql.IsolationLevel) bool { return level >= sql.LevelRepeatableRead }

// The second to make the table waits for the first. So does a statement of the caller's that follows the schema.
func schemaBehindTransaction(t *testing.T, db *sql.DB) {
	statements := fence.Schema(fence.PostgreSQL) + "; CREATE TABLE IF NOT EXISTS paid (cents int)"
	for _, level := range levels {
		must(t, db, "DROP TABLE IF EXISTS ticketing_fence, paid")
		h := holders{T: t, beginAt: throughSQL(db, nil), level: level}
		first, second := h.begin(), h.begin()
		h.ok(first.exec(statements))
		result := make(chan error, 1)
		go func() { result <- second.exec(statements) }()
		awaitWaiter(t, db, postgresWaiters)
		h.ok(first.Commit())
		h.ok(<-result)
		h.ok(second.Commit())
	}
}

// An application's role has only the privileges that the README names, and runs the schema at its start.
func limitedRole(t *testing.T, db *sql.DB, source string) {
	must(t, db, `CREATE ROLE application LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC;
		GRANT SELECT, INSERT, UPDATE ON ticketing_fence TO application`)
	limited := open(t, "postgres", source+" user=application")
	must(t, limited, fence.Schema(fence.PostgreSQL))
	h := holders{T: t, beginAt: throughSQL(limited, fence.Check), key: "limited"}
	tx := h.begin()
	h.ok(h.check(tx, 6))
	h.stale(h.check(tx, 5))
}

// JDBC declares a string as varchar, where the drivers for Go let the server choose the type.
func tokenAsText(t *testing.T, db *sql.DB) {
	h := holders{T: t, beginAt: throughSQL(db, fence.Check), key: "text"}
	tx := h.begin()
	h.ok(tx.exec("PREPARE raise_mark (varchar, varchar) AS " + documented(t, "PostgreSQL")[1]))
	h.ok(tx.exec("EXECUTE raise_mark ('text', '10')"))
	h.stale(h.check(tx, 9))
}

// Two transactions check two keys in opposite orders. One fails with a code after which the README says to try again.
func deadlock(t *testing.T, db *sql.DB) {
	h := holders{T: t, beginAt: throughSQL(db, fence.Check)}
	first, second := h.begin(), h.begin()
	h.ok(first.check(t.Context(), "left", 1))
	h.ok(second.check(t.Context(), "right", 1))
	result := make(chan error, 1)
	go func() { result <- first.check(t.Context(), "right", 2) }()
	var failure interface{ SQLState() string }
	if err := errors.Join(second.check(t.Context(), "left", 2), <-result); !errors.As(err, &failure) {
		t.Fatalf("got %v, want a deadlock", err)
	}
	page, err := os.ReadFile("../README.md")
	h.ok(err)
	if !strings.Contains(string(page), failure.SQLState()) {
		t.Errorf("the README does not name SQLSTATE %s", failure.SQLState())
	}
}

func millionKeys(t *testing.T, db *sql.DB) {
	if os.Getenv("LONG") == "" {
		t.Skip("takes long: LONG=1 runs it")
	}
	const keys = 1_000_000
	must(t, db, `INSERT INTO ticketing_fence SELECT 'k' || g, g + 10 FROM generate_series(1, $1::bigint) g`, keys)
	h := holders{T: t, beginAt: throughSQL(db, fence.Check)}
	tx := h.begin()
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		i := 1 + random.Uint64N(keys)
		h.key = fmt.Sprint("k", i)
		h.stale(h.check(tx, i+9))
		h.ok(h.check(tx, i+10))
	}
}

// startPostgres starts a PostgreSQL with the table of marks. It returns a pool of connections, and its data source.
func startPostgres(t *testing.T) (db *sql.DB, source string) {
	t.Helper()
	bin := postgresFolder(t)
	s := newServer(t, "postgres")
	s.run(filepath.Join(bin, "initdb"), "-D", "data", "-U", "fence", "-A", "trust", "-E", "UTF8", "--no-sync")
	source = fmt.Sprintf("host=%s user=fence dbname=postgres sslmode=disable", s.dir)
	db = open(t, "postgres", source)
	s.serve(db, syscall.SIGINT, filepath.Join(bin, "postgres"), "-D", "data", "-k", s.dir, "-h", "", "-F",
		"-c", "max_connections=100", "-c", fmt.Sprint("statement_timeout=", patience.Milliseconds()))
	must(t, db, fence.Schema(fence.PostgreSQL))
	return db, source
}

// postgresFolder returns the folder of initdb and postgres: of TICKETING_TEST_POSTGRES_BIN, of Debian, or of the path.
func postgresFolder(t *testing.T) string {
	t.Helper()
	if dir := os.Getenv("TICKETING_TEST_POSTGRES_BIN"); dir != "" {
		return dir
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if path, err := exec.LookPath("initdb"); err == nil {
		found = append(found, path)
	}
	if len(found) == 0 {
		t.Skip("needs PostgreSQL: apt-get install postgresql, or set TICKETING_TEST_POSTGRES_BIN to initdb's folder")
	}
	slices.Sort(found)
	return filepath.Dir(found[len(found)-1])
}
