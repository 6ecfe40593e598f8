package examples

import (
	"testing"
	"testing/fstest"
	"time"

	"github.com/golang-migrate/migrate/v4/database/postgres"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/pressly/goose/v3"
	"github.com/pressly/goose/v3/lock"
	"github.com/pressly/goose/v3/lock/locktesting"

	"ticketing.internal/client"
	"ticketing.internal/client/internal/recipetest"
	"ticketing.internal/server/servertest"
)

func migrationOf(file, statements string) fstest.MapFS {
	return fstest.MapFS{file: {Data: []byte("-- +goose Up\n" + statements)}}
}

func TestRecipeOfAMutexPassesTheTestsOfGoose(t *testing.T) {
	t.Parallel()
	db := startPostgres(t)
	cluster := servertest.Start(t, servertest.Nodes(3))
	newLocker := func(t *testing.T) lock.Locker {
		onLost := func(cause error) { t.Error(cause) }
		return gooseLocker{cluster.Broker().NewMutex("billing/schema", 6*time.Second, onLost)}
	}
	locktesting.TestConcurrentLocking(t, db, newLocker, 2*time.Second)

	runs := recipetest.NewLedger(t, db)
	longerThanTheLease := migrationOf("1_slow.sql", "INSERT INTO ledger (label) SELECT 'ran' FROM pg_sleep(8);")
	locktesting.TestProviderLocking(t, func(t *testing.T) *goose.Provider {
		provider, err := goose.NewProvider(goose.DialectPostgres, db, longerThanTheLease,
			goose.WithLocker(newLocker(t)))
		recipetest.ExpectError(t, err, nil)
		return provider
	})
	runs.Expect("ran")
}

func TestRecipeOfAMutexStopsTheMigrationAtALoss(t *testing.T) {
	t.Parallel()
	db := startPostgres(t)
	server := servertest.Start(t)
	broker, runs := server.Broker(), recipetest.NewLedger(t, db)
	result := make(chan error, 1)
	go func() {
		slow := migrationOf("1_slow.sql", "INSERT INTO ledger (label) SELECT 'lost' FROM pg_sleep(50);")
		result <- migrate(t.Context(), broker, db, slow)
	}()
	awaitPostgresLock(t, db, "relation = 'ledger'::regclass")
	server.EndLease("billing/schema")
	recipetest.ExpectError(t, <-result, client.ErrLeadLost)

	quick := migrationOf("1_quick.sql", "INSERT INTO ledger (label) VALUES ('repeated');")
	recipetest.ExpectError(t, migrate(t.Context(), broker, db, quick), nil)
	runs.Expect("repeated")
}

func TestRecipeOfGolangMigrateLeavesTheDatabaseCleanAtALoss(t *testing.T) {
	t.Parallel()
	db := startPostgres(t)
	server := servertest.Start(t)
	runs := recipetest.NewLedger(t, db)
	files := fstest.MapFS{
		"1_slow.up.sql": {Data: []byte("INSERT INTO ledger (label) SELECT 'first' FROM pg_sleep(2)")},
		"2_next.up.sql": {Data: []byte("INSERT INTO ledger (label) VALUES ('second')")},
	}
	start := func(broker *client.Broker) <-chan error {
		migrations, err := iofs.New(files, ".")
		recipetest.ExpectError(t, err, nil)
		driver, err := postgres.WithInstance(db, &postgres.Config{})
		recipetest.ExpectError(t, err, nil)
		result := make(chan error, 1)
		go func() { result <- migrateUp(broker, migrations, driver) }()
		return result
	}

	// The first migration waits for this transaction, so the mutex is lost while that migration runs.
	obstacle, err := db.Begin()
	recipetest.ExpectError(t, err, nil)
	_, err = obstacle.Exec("LOCK ledger")
	recipetest.ExpectError(t, err, nil)
	broker := server.Broker()
	first := start(broker)
	awaitPostgresLock(t, db, "relation = 'ledger'::regclass AND NOT granted")
	broker.Close()
	recipetest.ExpectError(t, obstacle.Rollback(), nil)
	recipetest.ExpectError(t, <-first, client.ErrLeadLost)
	runs.Expect("first")

	server.EndLease("billing/schema")
	for range 2 { // The second instance finds nothing to do.
		recipetest.ExpectError(t, <-start(server.Broker()), nil)
		runs.Expect("first second")
	}
}
