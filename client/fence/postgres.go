package fence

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
	return rows > 0, err
}
