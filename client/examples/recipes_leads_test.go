package examples

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
)

func TestReconciliationKeepsPaymentsOutUntilItsLastBatch(t *testing.T) {
	server := servertest.Start(t, servertest.TLS(), servertest.MaxLease(time.Minute),
		servertest.Env("TICKETING_TOKEN=tk-only:billing/@0123456789abcdef"))
	payer := server.Broker()
	const account = "billing/account-7"
	var tokens []uint64
	nextBatch := func(ctx context.Context, key string, token uint64) (bool, error) {
		if key != account {
			t.Errorf("a batch is fenced with the key %q, want %q", key, account)
		}
		if _, err := payer.Lock(ctx, account, 0, time.Minute); !errors.Is(err, client.ErrTimeout) {
			t.Errorf("a payment during a batch gets %v, want ErrTimeout", err)
		}
		tokens = append(tokens, token)
		return len(tokens) == 3, nil
	}
	if err := reconcile(t.Context(), server.Broker(), "7", nextBatch); err != nil {
		t.Fatal(err)
	}
	payment, err := payer.Lock(t.Context(), account, 0, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if len(tokens) != 3 || tokens[0] != tokens[2] || payment.Token() <= tokens[2] {
		t.Errorf("the batches have the fencing tokens %d, and the next payment has %d", tokens, payment.Token())
	}
	if err := payment.Release(t.Context()); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	nextBatch = func(context.Context, string, uint64) (bool, error) {
		wasCancelled := ctx.Err() != nil
		cancel()
		return wasCancelled, nil
	}
	if err := reconcile(ctx, server.Broker(), "7", nextBatch); !errors.Is(err, context.Canceled) {
		t.Errorf("a reconciliation that is cancelled after a batch gets %v, want context.Canceled", err)
	}
}

func TestDrainGoesOnAfterAShutdownUntilAnItemFails(t *testing.T) {
	t.Parallel()
	ctx, shutDown := context.WithCancel(t.Context())
	defer shutDown()
	errOfItem := errors.New("the item has failed")
	var handled []int
	handle := func(ctx context.Context, item int) error {
		handled = append(handled, item)
		if item == 2 {
			return errOfItem
		}
		return ctx.Err()
	}
	work := func(_ context.Context, leader *client.Leadership) error {
		shutDown()
		return drain(leader, []int{1, 2, 3}, handle)
	}
	err := servertest.Start(t).Broker().Lead(ctx, "billing/worker", patience, time.Minute, work)
	if !errors.Is(err, errOfItem) || !slices.Equal(handled, []int{1, 2}) {
		t.Errorf("drain handles %d and returns %v, want the first two items and the error of the second", handled, err)
	}
}
