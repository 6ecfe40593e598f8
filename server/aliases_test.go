package server_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server"
)

// A program that embeds a server, and names no package below server.
func TestEmbeddingWithTheNamesOfPackageServer(t *testing.T) {
	t.Parallel()
	cfg := server.DefaultConfig()
	cfg.Listen, cfg.AdminListen = "127.0.0.1:0", "127.0.0.1:0"
	cfg.AdminToken = server.Secret("an admin secret of some length")
	cfg.DrainTimeout = time.Hour
	s, err := server.New(cfg, server.NewLogger(io.Discard, "info", "text"))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Run(context.Background()) }()
	defer s.Kill()

	broker, err := client.New(client.Config{Addrs: []string{s.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	ticket, err := broker.Lock(t.Context(), "key", time.Minute, 250*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	get := func(path string, answer any) {
		response, err := http.Get("http://:" + strings.ReplaceAll(string(cfg.AdminToken), " ", "%20") + "@" +
			s.AdminAddr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if err := json.NewDecoder(response.Body).Decode(answer); err != nil {
			t.Fatal(err)
		}
	}
	var page server.KeyPage
	get("/keys", &page)
	if len(page.Keys) != 1 || page.Keys[0].Token == nil || *page.Keys[0].Token != server.Token(ticket.Token()) {
		t.Errorf("/keys says %+v, want the token %d", page, ticket.Token())
	}
	var status server.Status
	get("/status", &status)
	if status.HeldKeys != 1 {
		t.Errorf("/status says %d held keys, want 1", status.HeldKeys)
	}

	s.Kill()
	select {
	case err := <-ended:
		if server.ExitCode(err) != 0 {
			t.Errorf("Run returned %v", err)
		}
	case <-ticket.Context().Done():
		t.Error("Kill waited for the holder")
	}
}

func TestErrorsWithTheNamesOfPackageServer(t *testing.T) {
	t.Parallel()
	_, err := server.ConfigFromEnv([]string{"TICKETING_MAX_KEYS=many"})
	if !errors.As(err, new(*server.ConfigError)) || server.ExitCode(err) != 78 {
		t.Errorf("a bad variable gave %v, with exit code %d", err, server.ExitCode(err))
	}

	secrets := [][]byte{[]byte("a cluster secret of some length")}
	domain := server.NewDomain{
		Secrets: secrets, Valid: time.Minute, Seats: map[int]string{1: "a:1", 2: "b:1", 3: "c:1"},
	}
	if credential, _, err := domain.Mint(time.Now()); err != nil || !strings.HasPrefix(credential, "tkb") {
		t.Errorf("Mint returned %q, %v", credential, err)
	}
	domain.TokenFloor = server.MaxTokenFloor + 1
	if _, _, err := domain.Mint(time.Now()); err == nil {
		t.Error("Mint took a floor above MaxTokenFloor")
	}

	if _, err := server.NewControlClient(server.ControlConfig{Peers: []string{":1"}, Secrets: secrets}); err == nil {
		t.Error("NewControlClient took a wildcard address")
	}
	control, err := server.NewControlClient(server.ControlConfig{Peers: []string{"127.0.0.1:1"}, Secrets: secrets})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if yes, _, err := control.CanStop(ctx, 1); yes || !errors.Is(err, server.ErrClusterUnreachable) {
		t.Errorf("CanStop without a cluster returned %v, %v", yes, err)
	}
}
