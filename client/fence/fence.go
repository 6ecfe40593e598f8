package fence

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
)

// ErrStale says that a grant with a higher token has been at work: the caller's lease has ended. Nothing may be
// committed on the strength of it.
var ErrStale = errors.New("stale token: the lock has been granted to somebody else since; roll back and stop")

// Dialect is a kind of database.
type Dialect int

// The dialects that are tested.
const (
	PostgreSQL Dialect = 1
	MySQL      Dialect = 2 // and MariaDB. The guarded tables must be InnoDB.
	SQLite     Dialect = 3 // 3.24 or newer
)

// Schema returns the statement that makes the table of marks, for a migration; "" for an unknown dialect. Running it
// again is harmless, also from several processes at once. On MySQL it always needs the privilege CREATE. A row is
// about 100 bytes and stays: delete those that were raised longer ago than any process can have been paused, by their
// raised_at.
func Schema(d Dialect) string {
	switch d {
	case PostgreSQL:
		return postgresSchema
	case MySQL:
		return mysqlSchema
	case SQLite:
		return sqliteSchema
	}
	return ""
}

// Check is [Dialect.Check] for PostgreSQL.
func Check(ctx context.Context, tx *sql.Tx, key string, token uint64) error {
	return PostgreSQL.Check(ctx, tx, key, token)
}

// Check raises the mark of key to token in the caller's transaction. The same token again is allowed: it is the same
// grant. A lower one is ErrStale, and the transaction must be rolled back. Keys are compared as bytes. A token of 2^63
// or more is an error, and so is a key of more than 255 bytes on MySQL: no server grants either.
// On PostgreSQL, the marks in other schemas count too if the session may share data with them: see README.md. If
// it sees that it leaves out the marks of a role that may write the same data, slog's default logger gets one warning.
//
// If ctx ends meanwhile, the error is its cause too: for a Ticket's Context, client.ErrLeaseEnded. Any other error is
// the database's, and the transaction must be rolled back too. A concurrent transaction with the same key can cause a
// serialization failure or a deadlock (SQLSTATE 40001 or 40P01), or SQLITE_BUSY: run the whole transaction again then.
func (d Dialect) Check(ctx context.Context, tx *sql.Tx, key string, token uint64) error {
	exec := func(statement string, arguments ...any) (int64, error) {
		result, err := tx.ExecContext(ctx, statement, arguments...)
		if err != nil {
			return 0, err
		}
		return result.RowsAffected()
	}
	return check(ctx, key, token, func(token int64) (bool, error) {
		switch d {
		case PostgreSQL:
			return raiseInPostgres(exec, key, token)
		case MySQL:
			return raiseInMySQL(ctx, tx, key, token)
		case SQLite:
			rows, err := exec(sqliteRaise, key, token)
			return rows > 0, err
		}
		return false, fmt.Errorf("unknown dialect %d: use fence.PostgreSQL, fence.MySQL or fence.SQLite", d)
	})
}

// PgxTx is a transaction of pgx. Tag is its pgconn.CommandTag. The compiler infers it.
type PgxTx[Tag interface{ RowsAffected() int64 }] interface {
	Exec(ctx context.Context, sql string, arguments ...any) (Tag, error)
	// Commit is never called. It keeps out a connection or a pool, on which a check would protect nothing.
	Commit(ctx context.Context) error
}

// CheckPgx is [Dialect.Check] for a pgx.Tx.
func CheckPgx[Tag interface{ RowsAffected() int64 }](
	ctx context.Context, tx PgxTx[Tag], key string, token uint64,
) error {
	exec := func(statement string, arguments ...any) (int64, error) {
		tag, err := tx.Exec(ctx, statement, arguments...)
		if err != nil {
			return 0, err
		}
		return tag.RowsAffected(), nil
	}
	return check(ctx, key, token, func(token int64) (bool, error) { return raiseInPostgres(exec, key, token) })
}

// check turns the result of raise, which reports whether the database accepted the token, into that of a Check.
func check(ctx context.Context, key string, token uint64, raise func(token int64) (bool, error)) error {
	if token > math.MaxInt64 {
		return fmt.Errorf("fence %q: token %d does not fit a bigint, and no server grants it", key, token)
	}
	accepted, err := raise(int64(token))
	if err != nil {
		return failed(ctx, key, err)
	}
	if !accepted {
		return fmt.Errorf("fence %q with token %d: %w", key, token, ErrStale)
	}
	return nil
}

// execFunc runs a statement in the caller's transaction, and returns the count of rows that it affects or selects.
type execFunc func(statement string, arguments ...any) (int64, error)

// raiseInPostgres needs one statement if the database has one table of marks and the token is not stale.
func raiseInPostgres(exec execFunc, key string, token int64) (accepted bool, err error) {
	if rows, err := exec(postgresRaise, key, token); err != nil || rows > 0 {
		return err == nil, err
	}
	if _, err := exec(postgresPassParameters, key, token); err != nil {
		return false, err
	}
	if _, err := exec(postgresRaiseAll); err != nil {
		return false, err
	}
	rows, err := exec(postgresAccepted)
	if rows > 1 && !warned.Swap(true) {
		slog.Warn(unfencedWarning)
	}
	return rows > 0, err
}

// warned says that this process has logged unfencedWarning.
var warned atomic.Bool

const unfencedWarning = "ticketing: " +
	"this PostgreSQL role may share tables with the users of another ticketing_fence, which its check does " +
	"not use. A stale token can then commit if both use the same key. Use one ticketing_fence, in a schema " +
	"that is on every search_path. See client/fence/README.md#several-tables"

// raiseInMySQL reads the mark back. The count of rows cannot tell: by default it is 0 for the same token again, as for
// a stale one, and with the connection's flag CLIENT_FOUND_ROWS it is 1 for both.
func raiseInMySQL(ctx context.Context, tx *sql.Tx, key string, token int64) (accepted bool, err error) {
	if len(key) > mysqlMaxKeyBytes { // Outside of strict mode MySQL would cut it, and raise the mark of another key.
		return false, fmt.Errorf("the key has %d bytes, and the table takes %d", len(key), mysqlMaxKeyBytes)
	}
	digits := hex.EncodeToString([]byte(key))
	if _, err := tx.ExecContext(ctx, mysqlRaise, digits, token); err != nil {
		return false, err
	}
	var mark int64
	err = tx.QueryRowContext(ctx, mysqlRead, digits).Scan(&mark)
	return mark == token, err
}

// failed wraps an error of the database. If ctx has ended, the driver says only that it was interrupted, and the cause says why.
func failed(ctx context.Context, key string, err error) error {
	for _, why := range []error{ctx.Err(), context.Cause(ctx)} {
		if why != nil && !errors.Is(err, why) {
			err = fmt.Errorf("%w: %w", why, err)
		}
	}
	return fmt.Errorf("fence %q: %w", key, err)
}
