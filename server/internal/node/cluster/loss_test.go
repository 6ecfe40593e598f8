package cluster

import (
	"log/slog"
	"testing"
	"time"

	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/internal/join"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/server/internal/recovery"
)

func TestWaitForFoundersNeverShrinksAndHasALimit(t *testing.T) {
	m := &Node{
		engine: &engine.Engine{Log: slog.New(slog.DiscardHandler)},
		join:   &join.Machine{Marker: new(restart.Marker)},
	}
	for _, step := range []struct{ waited, want time.Duration }{
		{15 * time.Second, 15 * time.Second},
		{time.Millisecond, 15 * time.Second}, // The connection was reset.
		{47 * time.Second, 47 * time.Second},
		{143 * time.Second, time.Minute},
	} {
		m.loss.attempt.Plan = recovery.Plan{Failed: recovery.SetOf(2), Err: peer.ErrRequestSent}
		m.handOverFailed(recovery.Time{Mono: int64(step.waited)})
		if got := m.foundersWrite(); got != step.want {
			t.Errorf("after a hand-over of %v, a write may take %v; want %v", step.waited, got, step.want)
		}
	}
}
