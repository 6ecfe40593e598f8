package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// cancellableCalls returns the calls that acquire.
func cancellableCalls() map[string]func(ctx context.Context, b *Broker) error {
	return map[string]func(context.Context, *Broker) error{
		"Acquire": func(ctx context.Context, b *Broker) error {
			_, err := b.Acquire(ctx, "k", time.Minute, time.Minute)
			return err
		},
		"Do":   func(ctx context.Context, b *Broker) error { return b.Do(ctx, "k", time.Minute, time.Minute, nil) },
		"Lead": func(ctx context.Context, b *Broker) error { return b.Lead(ctx, "n", Forever, time.Minute, nil) },
		"Once": func(ctx context.Context, b *Broker) error {
			_, err := b.Once(ctx, "n", OnceOptions{Round: time.Hour}, nil)
			return err
		},
	}
}

func TestACancelledCallSaysSoAndWrapsTheCause(t *testing.T) {
	causes := []error{
		errors.New("the user has left"),
		fmt.Errorf("another call of the errgroup: %w", &TimeoutError{Key: "other"}), // It must not pass for our own.
	}
	for name, call := range cancellableCalls() {
		for _, cause := range causes {
			for _, moment := range []string{"before", "unreached", "sent"} {
				t.Run(fmt.Sprint(name, "/", moment, "/", cause), func(t *testing.T) {
					inWorld(t, func(w *world) { cancelCall(w, call, moment, cause) })
				})
			}
		}
	}
}

func cancelCall(w *world, call func(context.Context, *Broker) error, moment string, cause error) {
	ctx, cancel := context.WithCancelCause(w.Context())
	defer cancel(nil)
	want := []error{context.Canceled, cause}
	switch moment {
	case "before":
		cancel(cause)
		w.one()
	case "unreached":
		w.open("down:2")
	case "sent":
		_, r := w.one()
		r.tellLongestLease(time.Minute)
		want = append(want, ErrIndeterminate)
	}
	waiting := w.start(func() (*Ticket, error) { return nil, call(ctx, w.broker) })
	cancel(cause)
	o := waiting.fails(want...)
	_, isTimeout := errors.AsType[*TimeoutError](o.err)
	if text := o.err.Error(); isTimeout || o.took != 0 || strings.Contains(text, "lost") {
		w.Errorf("after %v: %s", o.took, text)
	}
}

func TestOtherCancelledCallsWrapTheCause(t *testing.T) {
	inWorld(t, func(w *world) {
		cause := errors.New("the user has left")
		ctx, cancel := context.WithCancelCause(w.Context())
		cancel(cause)
		b, r := w.one()
		w.release(ctx, w.ticket(r, "k", 1)).fails(ErrUnconfirmed, context.Canceled, cause)
		r.hangUp()
		w.start(func() (*Ticket, error) { return nil, b.WaitReady(ctx) }).fails(context.Canceled, cause)
	})
}
