package client

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// leadUntilTheEnd starts a Lead whose work returns the error of its context, and grants it token 2.
func leadUntilTheEnd(ctx context.Context, w *world, r *remote) *running {
	work := func(ctx context.Context, _ *Leadership) error {
		<-ctx.Done()
		return ctx.Err()
	}
	call := w.start(func() (*Ticket, error) { return nil, w.broker.Lead(ctx, "n", 0, 9*time.Second, work) })
	r.grant(r.lead("n"), 2)
	synctest.Wait()
	return call
}

func TestALostLeadIsNoShutdown(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.one()
		call := leadUntilTheEnd(w.Context(), w, r)
		r.heldFor(r.extension("n"), 0)
		r.released(r.release("n", 2))
		if err := call.fails(ErrLeadLost, ErrNotHeld).err; errors.Is(err, context.Canceled) {
			w.Errorf("a worker would take %v for its shutdown", err)
		}
	})
}

func TestTheErrorOfALostLeadBeginsWithTheLoss(t *testing.T) {
	const loss = `lead "n": the lead was lost: its key was released by force, or the server has lost it, ` +
		`or it expired while this machine and its clock were paused`
	for want, errorOfWork := range map[string]func(context.Context) error{
		loss + "; the work returned: context canceled": context.Context.Err,
		loss: context.Cause,
	} {
		inWorld(t, func(w *world) {
			b, r := w.one()
			work := func(ctx context.Context, _ *Leadership) error {
				<-ctx.Done()
				return errorOfWork(ctx)
			}
			call := w.start(func() (*Ticket, error) { return nil, b.Lead(w.Context(), "n", 0, 9*time.Second, work) })
			r.grant(r.lead("n"), 2)
			r.heldFor(r.extension("n"), 0)
			r.released(r.release("n", 2))
			if err := call.fails(ErrLeadLost, ErrNotHeld, ErrLockLost).err; err.Error() != want {
				w.Errorf("got %q, want %q", err, want)
			}
		})
	}
}

func TestALostJobIsNoShutdown(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.one()
		job := func(ctx context.Context, _ *Run) error {
			<-ctx.Done()
			return ctx.Err()
		}
		r.tellLongestLease(250 * time.Second)
		call := w.start(func() (*Ticket, error) {
			_, err := b.Once(w.Context(), "n", OnceOptions{Round: time.Hour, NoOverlap: true}, job)
			return nil, err
		})
		r.grant(r.lead(scriptedRound), 1)
		r.grant(r.lead("n"), 2)
		r.heldFor(r.extension("n"), 0)
		r.released(r.release("n", 2))
		r.released(r.release(scriptedRound, 1))
		if err := call.fails(ErrLeadLost, ErrNotHeld).err; errors.Is(err, context.Canceled) {
			w.Errorf("a worker would take %v for its shutdown", err)
		}
	})
}

func TestCloseWaitsUntilTheWorkOfALeadHasReleased(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.one()
		call := leadUntilTheEnd(w.Context(), w, r)
		closing := w.close()
		release := r.release("n", 2)
		closing.endsWith(func() { r.released(release) })
		call.fails(context.Canceled, ErrClosed)
	})
}

func TestNoWorkStartsAfterAHookThatOutlastsTheLease(t *testing.T) {
	for name, take := range map[string]func(w *world, start func()) error{
		"Lead": func(w *world, start func()) error {
			return w.broker.Lead(w.Context(), "n", 0, 9*time.Second, func(context.Context, *Leadership) error {
				start()
				return nil
			})
		},
		"Mutex": func(w *world, start func()) error {
			return w.broker.NewMutex("n", 9*time.Second, func(error) { start() }).TryLock(w.Context())
		},
	} {
		inWorld(t, func(w *world) {
			block := func(_ string, leading bool, _ error) {
				if leading {
					<-time.After(9 * time.Second)
				}
			}
			h := w.host("a:1")
			w.openWith(Config{Addrs: []string{"a:1", "down:1"}, Hooks: Hooks{Lead: block}}, nil)
			r := w.next(h)
			start := func() { w.Errorf("%s hands out a lead that is lost", name) }
			call := w.start(func() (*Ticket, error) { return nil, take(w, start) })
			r.grant(r.lead("n"), 2)
			w.pass(15 * time.Second)
			call.fails(ErrLeadLost)
		})
	}
}

func TestAStandbyWithoutAServerWarnsAfter15Seconds(t *testing.T) {
	inWorld(t, func(w *world) {
		log := make(logLines, 8)
		warnings := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		b := w.openWith(Config{Addrs: []string{"down:1"}, Logger: warnings}, nil)
		w.pass(100 * time.Millisecond)
		w.start(func() (*Ticket, error) { return nil, b.Lead(w.Context(), "n", Forever, time.Minute, nil) })
		for _, step := range []struct {
			pass     time.Duration
			warnings int
		}{{14900 * time.Millisecond, 0}, {2 * time.Second, 1}, {time.Hour, 1}} {
			if w.pass(step.pass); len(log) != step.warnings {
				w.Errorf("after %v more, there are %d warnings", step.pass, len(log))
			}
		}
	})
}

// logLines gets each line of a log.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}
