package fencetest

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"ticketing.internal/client/fence"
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

// independent has two sessions use one key with the tokens of different lock servers.
func independent(t *testing.T, key string, staging, production session) {
	t.Helper()
	h := holders{T: t}
	h.ok(staging.check(t, key, 900))
	h.ok(production.check(t, key, 42))
	h.stale(production.check(t, key, 41))
	h.ok(production.check(t, key, 1000))
	h.ok(staging.check(t, key, 901))
	h.stale(staging.check(t, key, 900))
}

// postgresLayouts are databases with two sessions, each of which creates a table of marks at its start.
var postgresLayouts = []struct {
	name, setUp   string
	first, second string // These are the settings of the two sessions.
	shared        bool
}{
	{"data in public", "CREATE TABLE stock (n int)", "search_path=north,public", "search_path=south,public", true},
	{"data in public and of their own", "CREATE TABLE stock (n int); " + ownData,
		"search_path=south,public", "search_path=north,public", true},
	{"one session in public", "CREATE TABLE stock (n int)", "search_path=north,public", "search_path=public", true},
	{"data on neither path", "CREATE TABLE stock (n int)", "search_path=north", "search_path=south", true},
	{"data of the other", "CREATE TABLE south.stock (n int)", "search_path=north", "search_path=south", true},
	{"no data", "", "search_path=north,public", "search_path=south,public", false},
	{"an extension in public", ownData + "CREATE TABLE units (n int); ALTER EXTENSION plpgsql ADD TABLE units",
		"search_path=north,public", "search_path=south,public", false},
	{"unrelated data on neither path", ownData + "CREATE TABLE log (n int)",
		"search_path=north", "search_path=south", false},
	{"hidden data in public", ownData + "CREATE TABLE orders (n int)",
		"search_path=north,public", "search_path=public", false},
	{"roles that may not write each other's marks", grantedData, "user=north", "user=south", false},
	{"a grant alone runs no triggers of another role", grantedData +
		fmt.Sprintf(shareMarks, "north", "south"), "user=north", "user=south", false},
	{"roles that may write each other's marks", grantedData +
		fmt.Sprintf(shareMarks, "north", "south") + fmt.Sprintf(shareMarks, "south", "north"),
		"user=north", "user=south", true},
}

const (
	ownData     = "CREATE TABLE north.orders (n int); CREATE TABLE south.orders (n int); "
	grantedData = "CREATE TABLE stock (n int); GRANT UPDATE ON stock TO north, south; "
	shareMarks  = `GRANT USAGE ON SCHEMA %s TO %s;
		ALTER DEFAULT PRIVILEGES FOR ROLE %[1]s GRANT SELECT, INSERT, UPDATE ON TABLES TO %[2]s;`
)

func postgresTables(t *testing.T, d *database, source string) {
	must(t, d.db, "CREATE DATABASE tables")
	source += " dbname=tables "
	schema := fence.Schema(fence.PostgreSQL)
	connect := func(t *testing.T, settings string, statements ...string) session {
		return openSession(t, fence.PostgreSQL, "postgres", source+settings, statements...)
	}
	admin := connect(t, "", "CREATE ROLE north LOGIN; CREATE ROLE south LOGIN")
	reset := func(t *testing.T, setUp string) {
		must(t, admin.DB, `DROP OWNED BY north CASCADE; DROP OWNED BY south CASCADE; DROP SCHEMA public CASCADE;
			CREATE EXTENSION IF NOT EXISTS plpgsql; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC;
			CREATE SCHEMA AUTHORIZATION north; CREATE SCHEMA AUTHORIZATION south;`+setUp)
	}
	for _, layout := range postgresLayouts {
		t.Run(layout.name, func(t *testing.T) {
			reset(t, layout.setUp)
			first := connect(t, layout.first, schema, "CREATE TEMPORARY TABLE scratch (n int)")
			second := connect(t, layout.second, schema)
			expect := independent
			if layout.shared {
				expect = fenceEachOther
			}
			expect(t, "forth", first, second)
			expect(t, "back", second, first)
		})
	}
	t.Run("warnings", func(t *testing.T) { postgresWarnings(t, source, reset) })

	reset(t, `CREATE TABLE stock (n int); CREATE SCHEMA "So uth"`)
	north := connect(t, "search_path=north,public", schema)
	south := connect(t, `search_path='"So uth",public'`, schema)
	t.Run("a program that knows only its own table", func(t *testing.T) {
		h := holders{T: t}
		must(t, north.DB, "INSERT INTO ticketing_fence VALUES ('old', 42)")
		h.stale(south.check(t, "old", 41))
		h.ok(south.check(t, "old", 44))
		h.ok(expectMark(north.QueryRow("SELECT token FROM ticketing_fence WHERE key = 'old'"), 44))
	})
	t.Run("a check waits for one in another schema", func(t *testing.T) {
		h := holders{T: t, beginAt: north.begin, key: "waits"}
		first := h.begin()
		h.ok(h.check(first, 42))
		h.beginAt = south.begin
		second := h.begin()
		result := make(chan error, 1)
		go func() { result <- h.check(second, 41) }()
		d.awaitWaiter(t)
		h.ok(first.Commit())
		h.stale(<-result)
	})
	t.Run("pgx and the README", func(t *testing.T) {
		pool, err := pgxpool.New(t.Context(), source+"search_path=north")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(pool.Close)
		readme := throughSQL(south.DB, documentedCheck(t, d.heading, d.dialect))
		fenceEachOther(t, "pgx", session{begin: throughPgx(pool)}, session{begin: readme})
	})
	t.Run("temporary marks for temporary data", func(t *testing.T) {
		independent(t, "temporary", connect(t, "search_path=pg_temp", schema, "CREATE TABLE stock (n int)"), north)
	})
}
