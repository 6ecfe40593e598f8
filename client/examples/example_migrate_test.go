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
	locked := &lockedDriver{Driver: db}
	m, err := gomigrate.NewWithInstance("migrations", migrations, "database", locked)
	if err != nil {
		return err
	}
	locked.mutex = b.NewMutex("schema", 30*time.Second, func(error) { m.GracefulStop <- true })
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
}

func (d *lockedDriver) Lock() error {
	ctx, cancel := context.WithTimeout(context.Background(), migrationWait)
	defer cancel()
	return d.mutex.Lock(ctx)
}

func (d *lockedDriver) Unlock() error { return d.mutex.Unlock(context.Background()) }
