//go:build unix

package lockcmd

import (
	"errors"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/server/servertest"
)

func TestOnceWithAnUnknownOutcomeClaimsNoRun(t *testing.T) {
	err := new(onceFlags).notRun(nil, cli.WithExit(cli.ExitIndeterminate, errors.New("the answer was lost")))
	if want := "perhaps no machine has run the command: the answer was lost"; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}

func TestALateKeyMayComeFromASilentServer(t *testing.T) {
	broker := servertest.Start(t).Broker()
	if err := broker.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	if cause := lateKeyCause(broker); !strings.Contains(cause, "the server did not answer") {
		t.Errorf("the cause is %q", cause)
	}
}
