package fencetest

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/lib/pq"

	"ticketing.internal/client/fence"
)

// The statements with which release 0.3.0 raises the mark of a key. They know only the session's own table.
const (
	oldUpsert = `INSERT INTO ticketing_fence AS mark (key, token) VALUES ('%s', %d)
		ON CONFLICT (key) DO UPDATE SET token = excluded.token WHERE mark.token <= excluded.token`
	oldMySQLUpsert = `INSERT INTO ticketing_fence VALUES ('%s', %d, UTC_TIMESTAMP())
		ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token))`
)

// session is a connection with settings of its own.
type session struct {
	*sql.DB
	begin beginFunc
}

func openSession(t *testing.T, dialect fence.Dialect, driver, source string, statements ...string) session {
	t.Helper()
	db := open(t, driver, source)
	db.SetMaxOpenConns(1)
	for _, statement := range statements {
		must(t, db, statement)
	}
	return session{db, throughSQL(db, dialect.Check)}
}

// check checks a token in a transaction of its own.
func (s session) check(t *testing.T, key string, token uint64) error {
	t.Helper()
	tx := (&holders{T: t, beginAt: s.begin, level: sql.LevelSerializable}).begin()
	if err := tx.check(t.Context(), key, token); err != nil {
		tx.Rollback()
		return err
	}
	return tx.Commit()
}

func expectText(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

// fenceEachOther has two sessions take turns under a key.
func fenceEachOther(t *testing.T, key string, north, south session) {
	t.Helper()
	h := holders{T: t}
	h.ok(north.check(t, key, 42))
	h.stale(south.check(t, key, 41))
	h.ok(south.check(t, key, 42))
	h.ok(south.check(t, key, 43))
	h.stale(north.check(t, key, 42))
}

// besideOldPrograms has a program of release 0.3.0 use north's table, and a new program use south's.
func besideOldPrograms(t *testing.T, upsert string, north, south session) {
	t.Helper()
	h := holders{T: t}
	must(t, north.DB, fmt.Sprintf(upsert, "old", 42))
	h.stale(south.check(t, "old", 41))
	h.ok(south.check(t, "old", 44))
	var marks int
	h.ok(north.QueryRow("SELECT count(*) FROM ticketing_fence WHERE token = 44").Scan(&marks))
	if marks != 1 {
		t.Error("the old program's table lacks the new program's mark")
	}
}

// waitsAndReadsAnew has south check two keys, while north is at work under the second. South must wait, and then see
// what north has written to the table stock.
func waitsAndReadsAnew(t *testing.T, d *database, level sql.IsolationLevel, stock string, north, south session) {
	t.Helper()
	h := holders{T: t, beginAt: north.begin, level: level}
	first := h.begin()
	h.ok(first.check(t.Context(), "second", 1))
	h.ok(first.exec("INSERT INTO " + stock + " VALUES (1)"))
	h.beginAt = south.begin
	second := h.begin()
	h.ok(second.check(t.Context(), "first", 2))
	result := make(chan error, 1)
	go func() { result <- second.check(t.Context(), "second", 2) }()
	d.awaitWaiter(t)
	h.ok(first.Commit())
	h.ok(<-result)
	if rows, err := second.number("SELECT count(*) FROM " + stock); rows != 1 {
		t.Errorf("the later holder sees %d rows (%v), want 1", rows, err)
	}
	h.ok(second.Commit())
}

func postgresTables(t *testing.T, d *database, source string) {
	must(t, d.db, "CREATE DATABASE tables")
	source += " dbname=tables"
	schema := fence.Schema(fence.PostgreSQL)
	connect := func(t *testing.T, settings string, statements ...string) session {
		return openSession(t, fence.PostgreSQL, "postgres", source+" "+settings, statements...)
	}
	admin := connect(t, "", `CREATE SCHEMA north; CREATE SCHEMA "So uth"; CREATE TABLE stock (n int)`)
	north := connect(t, "search_path=north,public", schema)
	south := connect(t, `search_path='"So uth",public'`, schema)

	t.Run("two search paths", func(t *testing.T) {
		fenceEachOther(t, "pq", north, south)
		besideOldPrograms(t, oldUpsert, north, south)
		waitsAndReadsAnew(t, d, sql.LevelReadCommitted, "stock", north, south)
	})
	t.Run("pgx and the README", func(t *testing.T) {
		pool, err := pgxpool.New(t.Context(), source+" search_path=north")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(pool.Close)
		readme := throughSQL(south.DB, documentedCheck(t, d.heading, d.dialect))
		fenceEachOther(t, "pgx", session{begin: throughPgx(pool)}, session{begin: readme})
	})
	t.Run("a temporary table", func(t *testing.T) {
		hidden := connect(t, "search_path=pg_temp", schema)
		expectText(t, hidden.check(t, "temporary", 41), "temporary table")
		fenceEachOther(t, "temporary", north, south)
	})

	// The search path of these roles is the default: "$user", public.
	for _, role := range []string{"east", "west"} {
		must(t, admin.DB, fmt.Sprintf("CREATE ROLE %s LOGIN; CREATE SCHEMA AUTHORIZATION %[1]s", role))
	}
	east := connect(t, "user=east", schema)
	var warnings []string
	connector, err := pq.NewConnector(source + " user=west")
	if err != nil {
		t.Fatal(err)
	}
	db := sql.OpenDB(pq.ConnectorWithNoticeHandler(connector, func(e *pq.Error) {
		warnings = append(warnings, e.Message)
	}))
	t.Cleanup(func() { db.Close() })
	west := session{db, throughSQL(db, fence.Check)}

	t.Run("roles that share a table get no second fence", func(t *testing.T) {
		must(t, admin.DB, "GRANT UPDATE ON stock TO east, west")
		defer must(t, admin.DB, "REVOKE UPDATE ON stock FROM east, west")
		_, err := west.Exec(schema)
		expectText(t, err, "east.ticketing_fence")
	})
	t.Run("roles that share nothing keep their own marks", func(t *testing.T) {
		must(t, west.DB, schema)
		h := holders{T: t}
		h.ok(east.check(t, "apart", 42))
		h.ok(west.check(t, "apart", 41))
		h.stale(west.check(t, "apart", 40))
		if len(warnings) > 0 {
			t.Errorf("got the warnings %q", warnings)
		}
	})
	t.Run("roles that have two fences already are warned", func(t *testing.T) {
		must(t, admin.DB, "GRANT UPDATE ON stock TO east, west")
		must(t, west.DB, schema)
		expectText(t, errors.New(strings.Join(warnings, "\n")), "east.ticketing_fence")
	})
	const share = "GRANT USAGE ON SCHEMA %s TO %s; GRANT SELECT, INSERT, UPDATE ON ticketing_fence TO %[2]s"
	t.Run("a grant alone does not make a check run the triggers of another role", func(t *testing.T) {
		must(t, east.DB, fmt.Sprintf(share, "east", "west"))
		(&holders{T: t}).ok(west.check(t, "apart", 41))
	})
	t.Run("roles with rights on both fences", func(t *testing.T) {
		must(t, west.DB, fmt.Sprintf(share, "west", "east"))
		fenceEachOther(t, "roles", east, west)
		warnings = nil
		must(t, west.DB, schema)
		if len(warnings) > 0 {
			t.Errorf("got the warnings %q", warnings)
		}
	})
}

func mysqlTables(t *testing.T, d *database, source string) {
	schema := fence.Schema(fence.MySQL)
	connect := func(t *testing.T, source string, statements ...string) session {
		return openSession(t, fence.MySQL, "mysql", source, statements...)
	}
	must(t, d.db, "CREATE TABLE stock (n int)")
	north := connect(t, source, "CREATE DATABASE `no``rth?`", "USE `no``rth?`", schema)
	defer must(t, d.db, "DROP DATABASE `no``rth?`")
	south := connect(t, source+"?interpolateParams=true")

	t.Run("two default databases", func(t *testing.T) {
		fenceEachOther(t, "databases", north, south)
		besideOldPrograms(t, oldMySQLUpsert, north, south)
		waitsAndReadsAnew(t, d, sql.LevelRepeatableRead, "fence.stock", north, south)
	})
	t.Run("the error names the other database", func(t *testing.T) {
		must(t, north.DB, fmt.Sprintf(oldMySQLUpsert, "named", 42))
		expectText(t, south.check(t, "named", 41), "no`rth?")
	})
	t.Run("a temporary table", func(t *testing.T) {
		hidden := connect(t, source, strings.Replace(schema, "TABLE", "TEMPORARY TABLE", 1))
		expectText(t, hidden.check(t, "databases", 41), "temporary table")
	})
	t.Run("a user that may only read the other table", func(t *testing.T) {
		must(t, d.db, "CREATE USER reader@localhost")
		must(t, d.db, "GRANT SELECT, INSERT, UPDATE ON ticketing_fence TO reader@localhost")
		must(t, north.DB, "GRANT SELECT ON ticketing_fence TO reader@localhost")
		fenceEachOther(t, "reader", north, connect(t, strings.Replace(source, "root@", "reader@", 1)))
	})
	t.Run("a character set in which a backslash can end a character", func(t *testing.T) {
		for _, charset := range []string{"gbk", "big5", "sjis"} {
			other := connect(t, source+"?interpolateParams=true", "SET NAMES "+charset)
			fenceEachOther(t, charset+"李's-cart 两'", other, south)
		}
	})
}
