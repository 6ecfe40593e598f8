package core

import (
	"testing"
	"time"

	"ticketing.internal/client/internal/requests"
)

func TestPausesOfALock(t *testing.T) {
	const ms = time.Millisecond
	random := 0.0
	core := &Core{config: Config{System: System{Random: func() float64 { return random }}}}
	r := retrying{core: core, pause: requests.MinPause}
	for _, step := range []struct {
		name                   string
		random                 float64
		retryAfter, left, want time.Duration
	}{
		{"the first pause", 0, 0, time.Hour, 50 * ms},
		{"the next one is twice as long", 0, 0, time.Hour, 100 * ms},
		{"jitter adds up to a half", 1, 0, time.Hour, 300 * ms},
		{"the server's time counts", 0, 5 * time.Second, time.Hour, 5 * time.Second},
		{"but not below the shortest pause", 0, ms, time.Hour, 50 * ms},
		{"jitter leaves time to ask again", 1, 800 * ms, time.Second, 900 * ms},
		{"no pause outlasts the wait", 1, time.Minute, time.Second, time.Second},
	} {
		random = step.random
		if got := r.nextPause(step.retryAfter, step.left); got != step.want {
			t.Errorf("%s: got %v, want %v", step.name, got, step.want)
		}
	}
}
