//go:build unix

package servertest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
)

// sendInvoice stands for the code that a user tests.
func sendInvoice(
	ctx context.Context, broker *client.Broker, lease time.Duration, send func(context.Context) error,
) error {
	return broker.Do(ctx, "invoice-7", time.Minute, lease, func(ctx context.Context, _ *client.Ticket) error {
		return send(ctx)
	})
}

// docs/guides/client.md shows this test.
func TestSendInvoiceStopsWhenItsLeaseEnds(t *testing.T) {
	server := servertest.Start(t, servertest.Nodes(3), servertest.MaxLease(time.Minute))
	slowMailer := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	err := sendInvoice(t.Context(), server.Broker(), 2*time.Second, slowMailer)
	if !errors.Is(err, client.ErrLockLost) {
		t.Errorf("got %v, want ErrLockLost", err)
	}
}
