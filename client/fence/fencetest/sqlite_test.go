//go:build cgo

package fencetest

import (
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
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
				levels:         []sql.IsolationLevel{sql.LevelSerializable},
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

func TestSQLiteLeavesAnAttachedFileToItsWriter(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	schema := fence.Schema(fence.SQLite)
	prices := openSession(t, fence.SQLite, "sqlite3", folder+"/prices?_sync=OFF", schema)
	shop := openSession(t, fence.SQLite, "sqlite3", folder+"/shop?_sync=OFF&_busy_timeout=0",
		schema, fmt.Sprintf("ATTACH '%s/prices' AS prices", folder))
	h := holders{T: t, beginAt: prices.begin, key: "attached"}
	writer := h.begin()
	h.ok(h.check(writer, 42))
	h.ok(shop.check(t, h.key, 41))
	h.ok(writer.Commit())
}
