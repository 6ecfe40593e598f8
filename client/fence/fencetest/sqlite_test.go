//go:build cgo

package fencetest

import (
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-sqlite3"

	"ticketing.internal/client/fence"
)

func TestSQLite(t *testing.T) {
	t.Parallel()
	for _, journal := range []string{"WAL", "DELETE"} {
		t.Run(journal, func(t *testing.T) {
			t.Parallel()
			source := fmt.Sprintf("%s?_journal_mode=%s&_sync=OFF&_busy_timeout=%d",
				filepath.Join(t.TempDir(), "db"), journal, patience.Milliseconds())
			db := open(t, "sqlite3", source)
			must(t, db, fence.Schema(fence.SQLite))
			t.Run("schema at once", func(t *testing.T) { schemaAtOnce(t, fence.SQLite, "sqlite3", source) })
			d := database{
				db:             db,
				dialect:        fence.SQLite,
				levels:         []sql.IsolationLevel{sql.LevelSerializable}, // the only one
				heading:        "SQLite",
				drivers:        map[string]beginFunc{"sqlite3": throughSQL(db, fence.SQLite.Check)},
				readersExclude: journal != "WAL",
				retry: func(err error, _ sql.IsolationLevel) bool {
					var e sqlite3.Error
					return errors.As(err, &e) && e.Code == sqlite3.ErrBusy
				},
				// SQLite does not show who waits. A check that does not wait has this long to return.
				awaitWaiter: func(*testing.T) { <-time.After(20 * time.Millisecond) },
			}
			d.run(t)
			t.Run("a key as a blob", func(t *testing.T) {
				must(t, db, documented(t, d.heading)[1], []byte("clé"), 6)
				h := holders{T: t, key: "clé", beginAt: d.drivers["sqlite3"]}
				h.stale(h.check(h.begin(), 5))
			})
		})
	}
}

func TestSQLiteWithSeveralTables(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	schema := fence.Schema(fence.SQLite)
	connect := func(file string, statements ...string) session {
		source := fmt.Sprintf("%s/%s?_sync=OFF&_busy_timeout=%d", folder, file, patience.Milliseconds())
		return openSession(t, fence.SQLite, "sqlite3", source, statements...)
	}
	attach := func(file, name string) string { return fmt.Sprintf("ATTACH 'file:%s/%s' AS %s", folder, file, name) }
	connect("shop", "CREATE TABLE stock (n int)")
	connect("prices", "CREATE TABLE price (n int)")
	north := connect("north", attach("shop", "shop"), schema)
	south := connect("south", attach("shop", `"the ""shop""?"`), schema)

	t.Run("an attached file", func(t *testing.T) {
		fenceEachOther(t, "attached", north, south)
		besideOldPrograms(t, oldUpsert, connect("shop", schema), south)
		h := holders{T: t, beginAt: north.begin, key: "waits"}
		first := h.begin()
		h.ok(h.check(first, 42))
		result := make(chan error, 1)
		go func() { result <- south.check(t, h.key, 41) }()
		<-time.After(20 * time.Millisecond) // A check that does not wait has this long to fail.
		h.ok(first.Commit())
		h.stale(<-result)
	})
	t.Run("a read-only file, and a file with two names", func(t *testing.T) {
		other := connect("shop", schema, attach("prices?mode=ro", "prices"), attach("shop", "again"))
		fenceEachOther(t, "read-only", north, other)
		must(t, other.DB, "PRAGMA query_only = true")
		expectText(t, other.check(t, "read-only", 50), "readonly")
	})
	t.Run("a temporary table", func(t *testing.T) {
		hidden := connect("north", strings.Replace(schema, "TABLE", "TEMPORARY TABLE", 1))
		fenceEachOther(t, "temporary", north, hidden)
	})
}
