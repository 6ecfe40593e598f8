//go:build linux || darwin

package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"ticketing.internal/client"
)

// docs/guides/jobs.md shows this function.
func reportIfFirst(ctx context.Context, broker *client.Broker) {
	options := client.OnceOptions{Round: 15 * time.Minute}
	ran, err := broker.Once(ctx, "billing/report", options, func(ctx context.Context, run *client.Run) error {
		return sendReport(ctx, run.Round)
	})
	if err != nil {
		slog.Error("the report has failed", "ran_here", ran, "error", err)
	}
}

func sendReport(context.Context, time.Time) error {
	fmt.Println("the report is sent")
	return nil
}
