package fence

import (
	"maps"
	"slices"
	"strings"
)

// raiseInSQLite raises the mark in each file that the transaction could write. Another session may share any one of
// those files, and no other.
func raiseInSQLite(t transaction, key string, token int64) (accepted bool, err error) {
	databases, err := t.query(sqliteFiles)
	if err != nil {
		return false, err
	}
	if len(databases) == 1 {
		rows, err := t.exec(sqliteRaise, key, token)
		return rows > 0, err
	}

	names := map[string]string{} // A file with two names would wait for its own lock.
	for _, database := range databases {
		name, path := database[1], database[2]
		if names[path] == "" && (path != "" || name == "main") {
			names[path] = name
		}
	}
	var readOnly error
	for _, path := range slices.Sorted(maps.Keys(names)) { // All sessions lock the files in one order.
		rows, err := raiseInSQLiteFile(t, names[path], key, token)
		if err != nil && strings.Contains(err.Error(), "attempt to write a readonly database") {
			readOnly = err
			continue
		}
		if err != nil || rows == 0 {
			return false, err
		}
		accepted = true
	}
	if !accepted {
		return false, readOnly
	}
	return true, nil
}

// raiseInSQLiteFile creates the table only after a failure, because a look for the table would take a read lock.
func raiseInSQLiteFile(t transaction, name, key string, token int64) (rows int64, err error) {
	rows, err = t.exec(inDatabase(name, sqliteRaise), key, token)
	if err == nil || !strings.Contains(err.Error(), "no such table") {
		return rows, err
	}
	if _, err := t.exec(inDatabase(name, sqliteSchema)); err != nil {
		return 0, err
	}
	return t.exec(inDatabase(name, sqliteRaise), key, token)
}
