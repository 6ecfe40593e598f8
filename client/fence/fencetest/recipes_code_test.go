package fencetest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"log"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/client/fence"
)

// This file has the Go blocks of docs/guides/recipes.md. TestRecipesAreThoseOfThePage compares the two.

// unlessDone commits work at most once for each name and id.
func unlessDone(ctx context.Context, db *sql.DB, name, id string, work func(*sql.Tx) error) error {
	if id == "" {
		return errors.New("the work has no ID")
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	result, err := tx.ExecContext(ctx,
		"INSERT INTO done (name, id) VALUES ($1, $2) ON CONFLICT DO NOTHING", name, id)
	if err != nil {
		return err
	}
	if inserted, err := result.RowsAffected(); err != nil || inserted == 0 {
		return err // nil if the work was done before
	}
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

func handleEvent(ctx context.Context, db *sql.DB, id string,
	apply func(*sql.Tx) error, acknowledge func() error) error {
	if err := unlessDone(ctx, db, "order-events", id, apply); err != nil {
		return err // The event is not acknowledged, so the sender delivers it again.
	}
	return acknowledge()
}

func fenced(ctx context.Context, db *sql.DB, key string, token uint64,
	work func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := fence.Check(ctx, tx, key, token); err != nil {
		return err // fence.ErrStale: a later holder has written
	}
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

func withMargin(ctx context.Context, b *client.Broker, key string,
	call func(context.Context) error) error {
	const wait, lease, margin = 10 * time.Second, 60 * time.Second, 40 * time.Second
	ticket, err := b.Lock(ctx, key, wait, lease)
	if err != nil {
		return err
	}
	limited, cancel := context.WithDeadline(ctx, ticket.Deadline().Add(-margin))
	defer cancel()
	if err := call(limited); err != nil {
		return err // The lock stays held until its lease ends.
	}
	if err := ticket.Release(ctx); err != nil {
		log.Print("the call has succeeded, but the release has failed: ", err)
	}
	return nil
}

func withSlot(ctx context.Context, b *client.Broker, work func(context.Context) error) error {
	const slots, lease = 3, 30 * time.Second
	for {
		for _, slot := range rand.Perm(slots) {
			started := false
			err := b.Do(ctx, fmt.Sprint("export-slot-", slot), 0, lease,
				func(ctx context.Context, _ *client.Ticket) error {
					started = true
					return work(ctx)
				})
			if started || !errors.Is(err, client.ErrTimeout) {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// The numbers are strings in JSON, because many parsers round a 64-bit number.
type heldLock struct {
	ID    string `json:"id"`
	Key   string `json:"key"`
	Owner uint64 `json:"owner,string"`
	Token uint64 `json:"token,string"`
}

func submit(ctx context.Context, b *client.Broker, id, key string,
	enqueue func(heldLock) error) error {
	const wait, lease = 5 * time.Second, 60 * time.Second
	return b.Do(ctx, key, wait, lease, func(_ context.Context, t *client.Ticket) error {
		t.LeaveToLease() // Do must not release: even a failed enqueue may have sent the message.
		return enqueue(heldLock{ID: id, Key: t.Key(), Owner: t.Owner(), Token: t.Token()})
	})
}

func finish(ctx context.Context, b *client.Broker, db *sql.DB, held heldLock,
	work func(*sql.Tx) error) error {
	err := unlessDone(ctx, db, "held-locks", held.ID, func(tx *sql.Tx) error {
		if err := fence.Check(ctx, tx, held.Key, held.Token); err != nil {
			return err // fence.ErrStale: a later holder has written
		}
		return work(tx)
	})
	if err != nil {
		return err // The lock stays held, so that the worker can retry.
	}
	err = b.Release(ctx, held.Key, held.Owner, held.Token)
	if errors.Is(err, client.ErrNotHeld) {
		return nil // The work is committed, and the lock has expired or was released before.
	}
	return err
}

func withLog(ctx context.Context, b *client.Broker, logger *slog.Logger, key string,
	work func(context.Context) error) error {
	return b.Do(ctx, key, 5*time.Second, time.Minute, func(ctx context.Context, t *client.Ticket) error {
		logger.Info("lock taken", "key", key, "token", t.Token(), "until", t.Deadline())
		defer logger.Info("work ended", "key", key, "token", t.Token())
		return work(ctx)
	})
}

func brokerFor(key string, brokers []*client.Broker) *client.Broker {
	return brokers[crc32.ChecksumIEEE([]byte(key))%uint32(len(brokers))]
}

func withKeys(ctx context.Context, b *client.Broker, keys []string,
	job func(context.Context, []*client.Ticket) error, held ...*client.Ticket) error {
	if len(keys) == 0 {
		return job(ctx, held) // ctx ends with the first lease.
	}
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	err := b.Do(ctx, keys[0], 5*time.Second, time.Minute,
		func(ctx context.Context, t *client.Ticket) error {
			return withKeys(ctx, b, keys[1:], job, append(held, t)...)
		})
	lost := errors.Is(err, client.ErrLeaseEnded) || errors.Is(err, client.ErrNotHeld)
	if errors.Is(err, client.ErrUnconfirmed) && !lost {
		return nil // The job has succeeded, and only a release has had no answer.
	}
	return err
}
