//go:build unix

package lockcmd

import (
	"strings"
	"testing"
	"time"

	"ticketing.internal/server/servertest"
)

// A signal may cross the grant. The lock is then called given back only if its release has succeeded.
func TestALockThatCrossedASignalIsNotCalledGivenBackInVain(t *testing.T) {
	t.Parallel()
	broker := servertest.Start(t).Broker()
	for _, want := range []string{"was given back", "is held until its lease ends"} {
		ticket, err := broker.Lock(t.Context(), "key", time.Minute, 250*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if want != "was given back" {
			broker.Close() // Now no release can succeed.
		}
		if err := giveBack(ticket.Release); !strings.Contains(err.Error(), want) {
			t.Errorf("the message is %q, want %q", err, want)
		}
	}
}
