package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"ticketing.internal/server/config"
	"ticketing.internal/server/internal/recovery"
)

// notifications ends a server with the error why, and returns what it has told the service manager.
func notifications(t *testing.T, why error, onRestart func()) string {
	cfg := config.Default()
	cfg.Listen, cfg.AdminListen, cfg.OnRestart = "127.0.0.1:0", "", onRestart
	cfg.NotifySocket = "@ticketing-test-" + rand.Text() // A path below TMPDIR could be too long for a socket.
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: cfg.NotifySocket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	s, err := New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	s.failed <- why
	if err := s.Run(context.Background()); !errors.Is(err, why) {
		t.Fatalf("Run returns %v", err)
	}

	const last = "the last message"
	if _, err := manager.WriteTo([]byte(last), manager.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	var told []string
	for message := make([]byte, 64); ; {
		n, err := manager.Read(message)
		if err != nil || string(message[:n]) == last {
			return strings.Join(told, " ")
		}
		if text := string(message[:n]); !strings.HasPrefix(text, "STATUS=") {
			told = append(told, text)
		}
	}
}

func TestOnlyANodeThatNeedsANewProcessIsRestarted(t *testing.T) {
	t.Parallel()
	refounding := fmt.Errorf("a refounding: %w", recovery.ErrRestartAsNew)
	restarts := 0
	restart := func() { restarts++ }
	if told := notifications(t, refounding, nil); told != "READY=1 STOPPING=1" {
		t.Errorf("a program that does not restart itself says %q", told)
	}
	if told := notifications(t, errors.New("a damaged entry"), restart); told != "READY=1 STOPPING=1" || restarts != 0 {
		t.Errorf("after another failure, it says %q and restarts %d times", told, restarts)
	}
	if told := notifications(t, refounding, restart); told != "READY=1" || restarts != 1 {
		t.Errorf("before a restart, it says %q and restarts %d times", told, restarts)
	}
}
