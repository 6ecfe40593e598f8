package fencetest

import (
	"context"
	"database/sql"

	"ticketing.internal/client/fence"
)

// The README shows this function under "End idle transactions".
func fencedOnMySQL(ctx context.Context, db *sql.DB, key string, token uint64,
	work func(*sql.Tx) error) error {
	conn, err := db.Conn(ctx) // The timeout, the transaction and the reset need the same connection.
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.ExecContext(ctx, "SET SESSION wait_timeout = 3"); err != nil {
		return err
	}
	// The pool uses the connection again, so reset the timeout even if ctx has ended.
	defer conn.ExecContext(context.WithoutCancel(ctx), "SET SESSION wait_timeout = DEFAULT")

	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := fence.MySQL.Check(ctx, tx, key, token); err != nil {
		return err
	}
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}
