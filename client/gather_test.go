package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.internal/wire"
)

// stallingContext blocks in Done, which the client calls between the sending of a request and the wait for its answer.
type stallingContext struct {
	context.Context
	resume chan struct{}
}

func (c stallingContext) Done() <-chan struct{} {
	<-c.resume
	return c.Context.Done()
}

// The writer waits for callers that were woken. No time passes for that, wherever such a caller stalls.
func TestAStalledCallerDelaysNoOtherRequest(t *testing.T) {
	for name, stall := range map[string]func(ctx context.Context, b *Broker, resume chan struct{}) error{
		"in its context": func(ctx context.Context, b *Broker, resume chan struct{}) error {
			_, err := b.Lock(stallingContext{ctx, resume}, "stalled", time.Second, time.Minute)
			return err
		},
		"before the second step of Queue": func(ctx context.Context, b *Broker, resume chan struct{}) error {
			outcome := b.Queue(ctx, "stalled", time.Second, time.Minute)
			<-resume
			_, err := outcome()
			return err
		},
		"in its work": func(ctx context.Context, b *Broker, resume chan struct{}) error {
			return b.Do(ctx, "stalled", time.Second, time.Minute, func(_ context.Context, t *Ticket) error {
				<-resume
				t.LeaveToLease()
				return nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				b, r := w.one()
				began := time.Now()
				elect(w.Context(), w, r)
				resume := make(chan struct{})
				var stalled []*running
				var grants []wire.Reply
				for i := range uint64(16) { // The writer would not wait for only a few.
					call := w.start(func() (*Ticket, error) { return nil, stall(w.Context(), b, resume) })
					grant := wire.Reply{Op: wire.OpGranted, Owner: r.acquire("stalled").Owner, Token: 3 + i}
					stalled, grants = append(stalled, call), append(grants, grant)
				}
				r.send(grants...)
				synctest.Wait()

				w.ticket(r, "other", 100)
				if took := time.Since(began); took != 0 {
					w.Errorf("another lock has taken %v", took)
				}
				r.extension("n")
				if took := time.Since(began); took > 3*time.Second {
					w.Errorf("a lead of 9s was extended after %v", took)
				}
				close(resume)
				for _, call := range stalled {
					call.succeeds()
				}
			})
		})
	}
}
