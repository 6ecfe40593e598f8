//go:build linux || darwin

package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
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

// docs/guides/jobs.md shows this function too.
func invoiceDaily(ctx context.Context, broker *client.Broker) {
	for ctx.Err() == nil {
		options := client.OnceOptions{Round: 24 * time.Hour, Scheduled: time.Now(), ReleaseOnFailure: true}
		_, err := broker.Once(ctx, "billing/invoices", options, sendInvoices)
		if err != nil && ctx.Err() == nil {
			slog.Warn("the invoices are not finished", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Minute):
		}
	}
}

// invoiceWork is the key under which a context has the work of sendInvoices.
type invoiceWork struct{}

func sendInvoices(ctx context.Context, run *client.Run) error {
	return ctx.Value(invoiceWork{}).(func(context.Context, *client.Run) error)(ctx, run)
}

func TestTheJobThatMustFinishOutlastsACrashAndADeploy(t *testing.T) {
	t.Parallel()
	if time.Until(time.Now().Truncate(24*time.Hour).Add(24*time.Hour)) < time.Minute {
		t.Skip("the round ends too soon")
	}
	server := servertest.Start(t)
	runs, key := 0, ""
	instance := func(work func(ctx context.Context, broker *client.Broker) error) {
		ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
		defer stop()
		broker := server.Broker()
		job := func(ctx context.Context, run *client.Run) error {
			runs, key = runs+1, run.Name+"@"+run.Round.Format(time.RFC3339)
			stop()
			return work(ctx, broker)
		}
		invoiceDaily(context.WithValue(ctx, invoiceWork{}, job), broker)
	}
	instance(func(ctx context.Context, broker *client.Broker) error {
		broker.Close() // The servers hear no more of this instance, as after a crash.
		return ctx.Err()
	})
	server.EndLease(key)
	instance(func(ctx context.Context, _ *client.Broker) error { return ctx.Err() })
	instance(func(context.Context, *client.Broker) error { return nil })

	_, err := server.Broker().Lock(t.Context(), key, 0, time.Second)
	if refusal, ok := errors.AsType[*client.TimeoutError](err); runs != 3 || !ok || refusal.HolderLeft < 24*time.Hour {
		t.Errorf("after %d runs, the round is refused with %v; want 3 runs, and a mark", runs, err)
	}
}
