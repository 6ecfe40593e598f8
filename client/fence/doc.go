// Package fence keeps a holder whose lease has ended from writing to a database.
//
// A lock server cannot stop a process that was paused for longer than its lease and wakes up
// believing that it still holds the lock. The database can: it remembers, for each key, the highest
// token that it has accepted, and refuses a lower one in the same transaction as the write that the
// lock guards.
//
//	tx, err := db.BeginTx(ctx, nil)
//	...
//	defer tx.Rollback()
//	// If this process freezes or its machine vanishes, the database lets the next holder go on.
//	const limitIdleTime = "SET LOCAL idle_in_transaction_session_timeout = '3s'"
//	if _, err := tx.ExecContext(ctx, limitIdleTime); err != nil {
//		return err
//	}
//	if err := fence.Check(ctx, tx, ticket.Key(), ticket.Token()); err != nil {
//		return err // fence.ErrStale: somebody else has been granted the lock since
//	}
//	// read and write what the lock guards, in this transaction
//	return tx.Commit()
//
// Take the lock with Broker.Lock, and let ctx be your own context. The context of Broker.Do would
// cancel the transaction at the end of the lease, although a fenced transaction may safely go on.
//
// Check comes before every read and write, so that nothing that was read is older than the mark. It
// holds the key's row until the transaction ends: transactions of two holders of one key never
// overlap. To raise the mark in a transaction of its own and to write afterwards is not safe: the
// pause can come in between. For a lead or a Mutex, pass its name as the key.
//
// Without the timeout, a holder that vanishes inside its transaction can block that row for hours.
// Raise the timeout if your code needs longer between two statements. README.md has the settings
// for MySQL and MariaDB.
//
// Check is for PostgreSQL through database/sql, and CheckPgx for a pgx.Tx. MySQL.Check is for MySQL
// and MariaDB, and SQLite.Check for SQLite. Each works at every isolation level. The tests, on the
// real databases, are the nested module fencetest.
package fence
