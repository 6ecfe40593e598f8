package fencetest

import (
	"context"
	"database/sql"
	"errors"
	"testing"
)

// account is what the lock guards, in these tests: one row with the token of who wrote it.
const account = `CREATE TABLE account (key text PRIMARY KEY, token bigint NOT NULL, note text NOT NULL)`

// suite is one database; keys keep its tests apart.
type suite struct {
	*testing.T
	db  *sql.DB
	key string
}

func (s *suite) begin(level sql.IsolationLevel) *sql.Tx {
	s.Helper()
	tx, err := s.db.BeginTx(context.Background(), &sql.TxOptions{Isolation: level})
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { tx.Rollback() })
	return tx
}

func (s *suite) write(tx *sql.Tx, token uint64, note string) {
	s.Helper()
	_, err := tx.Exec(`INSERT INTO account AS a VALUES ($1, $2, $3)
		ON CONFLICT (key) DO UPDATE SET token = excluded.token, note = excluded.note`, s.key, int64(token), note)
	if err != nil {
		s.Fatal(err)
	}
}

func (s *suite) expect(note string) {
	s.Helper()
	var got string
	err := s.db.QueryRow(`SELECT note FROM account WHERE key = $1`, s.key).Scan(&got)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	if err != nil || got != note {
		s.Errorf("the account says %q, %v; want %q", got, err, note)
	}
}

// awaitBlocked returns when a connection waits for another's lock.
func (s *suite) awaitBlocked() {
	s.Helper()
	awaitWaiter(s.T, s.db, postgresWaiters)
}

// postgres starts a PostgreSQL, and returns a pool of connections to it.
func postgres(t *testing.T) *sql.DB {
	t.Helper()
	db, _ := startPostgres(t)
	return db
}
