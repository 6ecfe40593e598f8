package fence

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

const mysqlMaxKeyBytes = 255

// This package imports no driver, so it takes the number of an error from the text.
const mysqlNoPrivilege = "Error 1142"

// raiseInMySQL raises the mark in the default database, and then in each other database that has a table of marks.
func raiseInMySQL(t transaction, key string, token int64) (accepted bool, err error) {
	if len(key) > mysqlMaxKeyBytes { // Outside of strict mode MySQL would cut it, and raise the mark of another key.
		return false, fmt.Errorf("the key has %d bytes, and the table takes %d", len(key), mysqlMaxKeyBytes)
	}
	if accepted, err := raiseInMySQLDatabase(t, "", key, token); !accepted {
		return false, err
	}
	table, err := t.query(mysqlShowTable)
	if err != nil {
		return false, err
	}
	if len(table) > 0 && strings.HasPrefix(table[0][1], "CREATE TEMPORARY") {
		return false, errors.New("ticketing_fence is a temporary table, which fences no other session: drop it")
	}

	others, err := t.query(mysqlOtherDatabases)
	if err != nil {
		return false, err
	}
	for _, other := range others {
		accepted, err := raiseInMySQLDatabase(t, other[0], key, token)
		if err != nil && strings.Contains(err.Error(), mysqlNoPrivilege) {
			continue
		}
		if err != nil {
			return false, err
		}
		if !accepted {
			return false, fmt.Errorf("the database %s has a mark above %d: %w", other[0], token, ErrStale)
		}
	}
	return true, nil
}

// raiseInMySQLDatabase reads the mark back. The count of rows cannot tell: by default it is 0 for the same token again,
// as for a stale one, and with the connection's flag CLIENT_FOUND_ROWS it is 1 for both.
func raiseInMySQLDatabase(t transaction, database, key string, token int64) (accepted bool, err error) {
	digits := hex.EncodeToString([]byte(key))
	if _, err := t.exec(inDatabase(database, mysqlRaise), digits, token); err != nil {
		return false, err
	}
	var mark int64
	err = t.tx.QueryRowContext(t.ctx, inDatabase(database, mysqlRead), digits).Scan(&mark)
	return err == nil && mark == token, err
}
