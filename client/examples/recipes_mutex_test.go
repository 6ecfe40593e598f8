package examples

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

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
		m := newMutex(cluster.Broker(), "schema", 6*time.Second, func(cause error) { t.Error(cause) })
		m.wait = client.Forever
		return m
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
	server.EndLease("schema")
	recipetest.ExpectError(t, <-result, client.ErrLeadLost)

	quick := migrationOf("1_quick.sql", "INSERT INTO ledger (label) VALUES ('repeated');")
	recipetest.ExpectError(t, migrate(t.Context(), broker, db, quick), nil)
	runs.Expect("repeated")
}

func TestRecipeOfAMutexKeepsGoroutinesApartAfterALoss(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	lost := make(chan error, 1)
	m := newMutex(server.Broker(), "m", 6*time.Second, func(cause error) { lost <- cause })
	m.wait = client.Forever
	recipetest.ExpectError(t, m.Lock(t.Context(), nil), nil)
	var unlocking atomic.Bool
	var others sync.WaitGroup
	turns, last := 0, m.Token()
	for range 8 {
		others.Go(func() {
			if err := m.Lock(t.Context(), nil); err != nil || !unlocking.Load() {
				t.Errorf("Lock has failed, or has returned before the first Unlock: %v", err)
			}
			if m.Token() <= last {
				t.Errorf("the fencing token %d follows %d", m.Token(), last)
			}
			last = m.Token()
			turns++
			if err := m.Unlock(t.Context(), nil); err != nil {
				t.Error(err)
			}
		})
	}
	server.EndLease("m")
	recipetest.ExpectError(t, <-lost, client.ErrLeadLost)
	unlocking.Store(true)
	recipetest.ExpectError(t, m.Unlock(t.Context(), nil), client.ErrLeadLost)
	others.Wait()
	if err := m.Unlock(t.Context(), nil); err == nil || turns != 8 {
		t.Errorf("after %d turns, another Unlock returns %v", turns, err)
	}
}

// golang-migrate calls Lock without a context, and abandons the call after a while.
func TestRecipeOfAMutexGivesUpAfterItsWait(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	newLocker := func() *mutex {
		return newMutex(server.Broker(), "m", time.Minute, func(cause error) { t.Error(cause) })
	}
	holder, other := newLocker(), newLocker()
	recipetest.ExpectError(t, holder.Lock(t.Context(), nil), nil)
	for _, m := range []*mutex{holder, other} { // The first waits for another goroutine, the second for the server.
		m.wait = 200 * time.Millisecond
		recipetest.ExpectError(t, m.Lock(t.Context(), nil), context.DeadlineExceeded)
	}
	recipetest.ExpectError(t, holder.Unlock(t.Context(), nil), nil)

	next := newLocker()
	recipetest.ExpectError(t, next.Lock(t.Context(), nil), nil)
	recipetest.ExpectError(t, next.Unlock(t.Context(), nil), nil)
}
