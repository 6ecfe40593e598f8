package fence

import (
	"context"
	"database/sql"
	"strings"
)

// transaction runs the statements of one check through database/sql.
type transaction struct {
	ctx context.Context
	tx  *sql.Tx
}

// exec is an execFunc.
func (t transaction) exec(statement string, arguments ...any) (int64, error) {
	result, err := t.tx.ExecContext(t.ctx, statement, arguments...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// query returns the rows of a statement as text.
func (t transaction) query(statement string) ([][]string, error) {
	rows, err := t.tx.QueryContext(t.ctx, statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	var result [][]string
	for rows.Next() {
		row := make([]string, len(columns))
		targets := make([]any, len(columns))
		for i := range row {
			targets[i] = &row[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		result = append(result, row)
	}
	return result, rows.Err()
}

// inDatabase points a statement at the table of marks in the named database of MySQL or SQLite. Both take backticks.
// With an empty name, the statement keeps to the session's own table.
func inDatabase(database, statement string) string {
	if database == "" {
		return statement
	}
	quoted := "`" + strings.ReplaceAll(database, "`", "``") + "`"
	return strings.Replace(statement, "ticketing_fence", quoted+".ticketing_fence", 1)
}
