package examples

import (
	"database/sql"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	_ "github.com/lib/pq"

	"ticketing.internal/client/internal/recipetest"
)

// patience limits every wait, so that a test that blocks itself fails.
const patience = time.Minute

// startPostgres returns an empty database, which ends with the test.
func startPostgres(t *testing.T) *sql.DB {
	t.Helper()
	var problem strings.Builder
	script := exec.Command("../fence/start-databases")
	script.Stderr = &problem
	input, err := script.StdinPipe()
	recipetest.ExpectError(t, err, nil)
	output, err := script.StdoutPipe()
	recipetest.ExpectError(t, err, nil)
	recipetest.ExpectError(t, script.Start(), nil)
	var port, password string
	if _, err := fmt.Fscan(output, &port, new(string), &password); err != nil {
		_ = script.Wait()
		if strings.Contains(problem.String(), "is not in the PATH") {
			t.Skip(problem.String())
		}
		t.Fatal(problem.String())
	}
	db, err := sql.Open("postgres", fmt.Sprintf(
		"host=127.0.0.1 port=%s user=fence password=%s sslmode=disable statement_timeout=%d",
		port, password, patience.Milliseconds()))
	recipetest.ExpectError(t, err, nil)
	t.Cleanup(func() {
		db.Close()
		input.Close()
		_ = script.Wait()
	})
	return db
}

// awaitPostgresLock returns when a row of pg_locks meets the condition.
func awaitPostgresLock(t *testing.T, db *sql.DB, condition string) {
	t.Helper()
	_, err := db.Exec(`DO $$ BEGIN
		WHILE NOT EXISTS (SELECT FROM pg_locks WHERE ` + condition + `) LOOP PERFORM pg_sleep(0.01); END LOOP;
	END $$`)
	recipetest.ExpectError(t, err, nil)
}
