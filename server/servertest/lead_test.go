package servertest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
)

func TestEndLeaseEndsALead(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	err := server.Broker().Lead(t.Context(), "worker", time.Minute, 6*time.Second,
		func(ctx context.Context, _ *client.Leadership) error {
			server.EndLease("worker")
			select {
			case <-ctx.Done():
			case <-time.After(time.Minute):
			}
			return nil
		})
	if !errors.Is(err, client.ErrLeadLost) {
		t.Errorf("Lead returned %v, want ErrLeadLost", err)
	}
}
