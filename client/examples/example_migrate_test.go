package examples

import (
	"context"
	"errors"
	"time"

	gomigrate "github.com/golang-migrate/migrate/v4"
	"github.com/golang-migrate/migrate/v4/database"
	"github.com/golang-migrate/migrate/v4/source"

	"ticketing.internal/client"
)

// migrationWait is how long an instance waits for the migrations of another instance.
const migrationWait = time.Hour

// migrateUp applies the migrations of golang-migrate on one instance at a time. If the mutex is lost, it finishes the
// running migration, begins no other, and returns an error that matches client.ErrLeadLost. To interrupt that
// migration would leave the database dirty, so that no instance could continue. An instance that gets the mutex before
// that migration has finished fails with ErrDirty, and succeeds when it tries again later.
func migrateUp(b *client.Broker, migrations source.Driver, db database.Driver) error {
	held, onLost := context.WithCancelCause(context.Background())
	defer onLost(nil)
	locked := &lockedDriver{Driver: db, mutex: b.NewMutex("billing/schema", 30*time.Second, onLost), held: held}
	m, err := gomigrate.NewWithInstance("migrations", migrations, "database", locked)
	if err != nil {
		return err
	}
	// golang-migrate abandons Lock after this time. Lock must give up sooner, or nobody would unlock the mutex.
	m.LockTimeout = migrationWait + 10*time.Second
	if err := m.Up(); !errors.Is(err, gomigrate.ErrNoChange) {
		return err
	}
	return nil
}

// lockedDriver replaces the lock of a database driver.
type lockedDriver struct {
	database.Driver
	mutex *client.Mutex
	held  context.Context // It ends when the mutex is lost.
}

func (d *lockedDriver) Lock() error {
	ctx, cancel := context.WithTimeout(context.Background(), migrationWait)
	defer cancel()
	return d.mutex.Lock(ctx)
}

func (d *lockedDriver) Unlock() error { return d.mutex.Unlock(context.Background()) }

// SetVersion refuses to begin a migration after the mutex is lost. golang-migrate calls it with dirty set before each
// migration. Its own GracefulStop has a data race in v4.20.1, by which one more migration can begin.
func (d *lockedDriver) SetVersion(version int, dirty bool) error {
	if lost := context.Cause(d.held); lost != nil && dirty {
		return lost
	}
	return d.Driver.SetVersion(version, dirty)
}
