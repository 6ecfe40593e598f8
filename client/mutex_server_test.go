//go:build linux || darwin

package client_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
)

func TestMutexesAndLeadsOfOneNameTakeTurns(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	rival := server.Broker()
	var last atomic.Uint64
	hold := func(ctx context.Context, m *client.Mutex) error {
		if err := m.Lock(ctx); err != nil {
			return err
		}
		if _, err := rival.TakeLead(ctx, "m", 0, time.Minute); !errors.Is(err, client.ErrTimeout) {
			t.Errorf("while the mutex is locked, a lead gets %v", err)
		}
		if before := last.Swap(m.Token()); before >= m.Token() {
			t.Errorf("the fencing token %d follows %d", m.Token(), before)
		}
		return m.Unlock(ctx)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var holders sync.WaitGroup
	for range 2 {
		m := server.Broker().NewMutex("m", time.Minute, func(cause error) { t.Error(cause) })
		for range 8 {
			holders.Go(func() {
				if err := hold(ctx, m); err != nil {
					t.Error(err)
				}
			})
		}
	}
	holders.Wait()
}
