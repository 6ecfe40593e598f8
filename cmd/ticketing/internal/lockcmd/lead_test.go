//go:build unix

package lockcmd

import (
	"errors"
	"net"
	"strings"
	"testing"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
)

func TestTheCauseOfALateExtensionNamesWhatStandsInTheWay(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	connected := server.Broker()
	if err := connected.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	if cause := lateExtensionCause(connected); !strings.Contains(cause, "this process was paused") {
		t.Errorf("with a connection, the cause is %q", cause)
	}

	config := server.Config()
	config.Token = "not the secret of this server"
	refused, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	defer refused.Close()
	err = refused.WaitReady(t.Context())
	if !errors.Is(err, client.ErrAuth) {
		t.Fatalf("with a wrong secret: %v", err)
	}
	want := "has restarted, or refuses this client: " + errors.Unwrap(err).Error()
	if cause := lateExtensionCause(refused); !strings.HasSuffix(cause, want) {
		t.Errorf("with a wrong secret, the cause is %q, want it to end in %q", cause, want)
	}
}

func TestTheCauseOfALateExtensionNamesASilentServer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	broker, err := client.New(client.Config{Addrs: []string{silent.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	want := "has restarted, or refuses this client: connect to " + silent.Addr().String()
	if cause := lateExtensionCause(broker); !strings.Contains(cause, want) {
		t.Errorf("the cause is %q, want %q in it", cause, want)
	}
}
