package fencetest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"ticketing.internal/client/fence"
)

// checkRole is the first argument of a copy of the test binary that runs checkThreeTokens. The data source follows.
// A process warns only once, so each case needs a process of its own.
const checkRole = "check-tokens"

func checkThreeTokens(source string) error {
	db, err := sql.Open("postgres", source)
	if err != nil {
		return err
	}
	defer db.Close()
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	check := func(token uint64) error { return fence.Check(context.Background(), tx, "warning", token) }
	if err := errors.Join(check(42), check(43)); err != nil {
		return err
	}
	if err := check(41); !errors.Is(err, fence.ErrStale) {
		return errors.Join(errors.New("the token 41 is not stale"), err)
	}
	return nil
}

const (
	// The superuser owns the tables, and each role may use those of its own schema.
	migrated = ownData + `CREATE TABLE north.ticketing_fence (key text PRIMARY KEY, token bigint, raised_at date);
		CREATE TABLE south.ticketing_fence (LIKE north.ticketing_fence INCLUDING ALL);
		GRANT ALL ON ALL TABLES IN SCHEMA north TO north; GRANT ALL ON ALL TABLES IN SCHEMA south TO south; `
	publicMarks = `CREATE TABLE ticketing_fence (key text PRIMARY KEY, token bigint, raised_at date);
		GRANT ALL ON ticketing_fence TO north, south; `
	separateData = `CREATE TABLE stock (n int); GRANT ALL ON stock TO north;
		CREATE TABLE log (n int); GRANT ALL ON log TO south; `
)

// warningLayouts are databases in which the roles north and south have run the schema, unless they found a table.
var warningLayouts = []struct {
	name, setUp string
	settings    string // Both sessions have these settings.
	warnings    int    // Each process logs this many warnings.
}{
	{"shared data", grantedData, "", 1},
	{"shared data and their own", grantedData + migrated, "", 1},
	{"shared data on neither path", grantedData, "search_path=$user", 1},
	{"shared data on neither path, and their own", grantedData + migrated, "search_path=$user", 1},
	{"marks of an owner that may write no data", grantedData + migrated + `
		ALTER TABLE north.ticketing_fence OWNER TO pg_monitor;
		ALTER TABLE south.ticketing_fence OWNER TO pg_monitor`, "", 1},
	{"a shared column", "CREATE TABLE stock (n int); GRANT UPDATE (n) ON stock TO north, south", "", 1},
	{"grants in one direction", grantedData + fmt.Sprintf(shareMarks, "north", "south"), "", 1},
	{"grants without the schemas", grantedData + migrated +
		"GRANT ALL ON north.ticketing_fence, south.ticketing_fence TO north, south", "", 1},
	{"grants in both directions", grantedData +
		fmt.Sprintf(shareMarks, "north", "south") + fmt.Sprintf(shareMarks, "south", "north"), "", 0},
	{"one table", grantedData + publicMarks, "", 0},
	{"a copy of the one table", grantedData + publicMarks +
		"CREATE SCHEMA backup AUTHORIZATION fence CREATE TABLE ticketing_fence (key text)", "", 0},
	{"no data", "", "", 0},
	{"tenants", ownData + "ALTER TABLE north.orders OWNER TO north; ALTER TABLE south.orders OWNER TO south", "", 0},
	{"tenants whose tables the superuser owns", migrated, "", 0},
	{"tenants that read shared data", migrated + "CREATE TABLE units (n int); GRANT SELECT ON units TO PUBLIC", "", 0},
	{"separate applications whose tables the superuser owns", migrated + separateData, "", 0},
	{"separate applications", separateData + "GRANT SELECT ON stock, log TO PUBLIC", "", 0},
	{"separate applications with an extension", separateData +
		"CREATE TABLE units (n int); GRANT ALL ON units TO PUBLIC; ALTER EXTENSION plpgsql ADD TABLE units", "", 0},
}

func postgresWarnings(t *testing.T, source string, reset func(t *testing.T, setUp string)) {
	for _, layout := range warningLayouts {
		t.Run(layout.name, func(t *testing.T) {
			reset(t, "DROP SCHEMA IF EXISTS backup CASCADE; "+layout.setUp)
			sources := []string{source + "user=north " + layout.settings, source + "user=south " + layout.settings}
			for _, source := range sources {
				openSession(t, fence.PostgreSQL, "postgres", source, fence.Schema(fence.PostgreSQL))
			}
			for _, source := range sources {
				output, err := exec.Command(os.Args[0], checkRole, source).CombinedOutput()
				if err != nil || strings.Count(string(output), "WARN ticketing: ") != layout.warnings {
					t.Errorf("%s: got %q and the error %v, want %d warnings", source, output, err, layout.warnings)
				}
			}
		})
	}
}

// recorder is a transaction in which no statement affects a row.
type recorder struct{ statements []string }

func (r *recorder) Exec(_ context.Context, statement string, _ ...any) (pgconn.CommandTag, error) {
	r.statements = append(r.statements, statement)
	return pgconn.CommandTag{}, nil
}

func (*recorder) Commit(context.Context) error { return nil }

// The other helpers are compared with the README too, so warningLayouts holds for them as well.
func TestPostgresStatementsAreThoseOfTheREADME(t *testing.T) {
	var tx recorder
	h := holders{T: t}
	h.stale(fence.CheckPgx(t.Context(), &tx, "key", 1))
	if want := documented(t, "PostgreSQL")[1:]; !slices.Equal(tx.statements, want) {
		t.Errorf("got the statements\n%s\nwant\n%s", tx.statements, want)
	}
}
