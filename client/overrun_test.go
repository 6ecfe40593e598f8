package client

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"ticketing.internal/wire"
)

func TestTheLoggerWarnsOfWorkThatOutlastsItsLease(t *testing.T) {
	const lease = 10 * time.Second // as in startDo
	for _, tt := range []struct {
		name     string
		work     workFunc
		warnings int
	}{
		{"it stops with its context", func(ctx context.Context, _ *Ticket) error {
			<-ctx.Done()
			return ctx.Err()
		}, 1},
		{"it ignores its context", func(context.Context, *Ticket) error {
			<-time.After(2 * lease)
			return nil
		}, 1},
		{"it fails in time", func(context.Context, *Ticket) error { return context.DeadlineExceeded }, 0},
		{"it goes on after its own release", func(ctx context.Context, t *Ticket) error {
			err := t.Release(ctx)
			<-time.After(2 * lease)
			return err
		}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				var log strings.Builder
				h := w.host("a:1")
				logger := slog.New(slog.NewTextHandler(&log, nil))
				b := w.openWith(Config{Addrs: []string{"a:1", "down:1"}, Logger: logger}, nil)
				r := w.next(h)
				call := startDo(w, r, tt.work)
				r.released(r.request(wire.OpRelease, "k"))
				call.result()
				b.Close()
				const warning = `level=WARN msg="the lease ended before the work did" key=k` + "\n"
				if strings.Count(log.String(), warning) != tt.warnings {
					w.Errorf("want %d warnings in:\n%s", tt.warnings, &log)
				}
			})
		})
	}
}

func TestTheLoggerWarnsOnceOfALateRelease(t *testing.T) {
	for held, warnings := range map[time.Duration]int{0: 0, 3 * time.Second: 1} {
		inWorld(t, func(w *world) {
			var log strings.Builder
			h := w.host("a:1")
			logger := slog.New(slog.NewTextHandler(&log, nil))
			b := w.openWith(Config{Addrs: []string{"a:1", "down:1"}, Logger: logger}, nil)
			r := w.next(h)
			call := w.start(func() (*Ticket, error) {
				ticket, err := b.Lock(w.Context(), "k", 0, 2*time.Second)
				if err != nil {
					return nil, err
				}
				<-time.After(held)
				_ = ticket.Release(w.Context())
				<-time.After(3 * time.Second)
				return nil, ticket.Release(w.Context())
			})
			r.grant(r.acquire("k"), 1)
			r.released(r.release("k", 1))
			call.result()
			b.Close()
			if strings.Count(log.String(), "the lease ended before the work did") != warnings {
				w.Errorf("want %d warnings in:\n%s", warnings, &log)
			}
		})
	}
}
