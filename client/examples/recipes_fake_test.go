package examples

import (
	"context"
	"errors"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
)

func TestTheFakeLockAnswersAsAServerDoes(t *testing.T) {
	broker := servertest.Start(t).Broker()
	if _, err := broker.Lock(t.Context(), "taken", time.Minute, time.Minute); err != nil {
		t.Fatal(err)
	}
	realLock := func(ctx context.Context, key string, work func(context.Context, uint64) error) error {
		return broker.Do(ctx, key, 0, time.Minute, func(ctx context.Context, ticket *client.Ticket) error {
			return work(ctx, ticket.Token())
		})
	}
	errOfWork := errors.New("the work has failed")
	for _, tt := range []struct {
		name, key string
		lock      lockFunc
		want      error
	}{
		{"real and free", "free", realLock, errOfWork},
		{"fake and free", "free", fakeLock(42, nil), errOfWork},
		{"real and taken", "taken", realLock, client.ErrTimeout},
		{"fake and taken", "taken", fakeLock(42, client.ErrTimeout), client.ErrTimeout},
	} {
		var token uint64
		err := tt.lock(t.Context(), tt.key, func(_ context.Context, given uint64) error {
			token = given
			return errOfWork
		})
		if !errors.Is(err, tt.want) || (token != 0) != (tt.key == "free") {
			t.Errorf("%s: got %v and the fencing token %d, want %v", tt.name, err, token, tt.want)
		}
	}
}
