package examples

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"ticketing.internal/client"
)

var ( // These report to the global providers. An instrument fails only if its name or its buckets are invalid.
	tracer, meter = otel.Tracer("locks"), otel.Meter("locks")
	buckets       = metric.WithExplicitBucketBoundaries(0.001, 0.01, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 250)
	waitTime, _   = meter.Float64Histogram("lock.wait.duration", metric.WithUnit("s"), buckets)
	holdTime, _   = meter.Float64Histogram("lock.hold.duration", metric.WithUnit("s"), buckets)
	calls, _      = meter.Int64Counter("lock.calls")
)

// doMeasured is Do with spans and metrics. The metrics are labelled with kind, a constant such as "account". Only the
// spans have the key, because a label with the key would make a time series for each account.
func doMeasured(ctx context.Context, b *client.Broker, kind, key string, wait, lease time.Duration,
	work func(context.Context, *client.Ticket) error) error {
	ofKind := metric.WithAttributes(attribute.String("lock.kind", kind))
	begin := func(ctx context.Context, name string, duration metric.Float64Histogram) (context.Context, func(error)) {
		ctx, span := tracer.Start(ctx, name, trace.WithAttributes(attribute.String("lock.key", key)))
		began := time.Now()
		return ctx, func(err error) {
			duration.Record(ctx, time.Since(began).Seconds(), ofKind)
			if err != nil {
				span.SetStatus(codes.Error, err.Error())
			}
			span.End()
		}
	}
	outcome := "not_granted"
	_, endWait := begin(ctx, "lock.wait", waitTime)
	err := b.Do(ctx, key, wait, lease, func(ctx context.Context, t *client.Ticket) (err error) {
		outcome = "held"
		endWait(nil)
		ctx, endWork := begin(ctx, "lock.work", holdTime)
		defer func() { endWork(err) }()
		return work(ctx, t)
	})
	if outcome != "held" {
		endWait(err)
	}
	if outcome != "held" && errors.Is(err, client.ErrTimeout) {
		outcome = "timeout"
	} else if errors.Is(err, client.ErrLockLost) {
		outcome = "lost"
	}
	calls.Add(ctx, 1, ofKind, metric.WithAttributes(attribute.String("lock.outcome", outcome)))
	return err
}
