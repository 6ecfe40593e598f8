//go:build linux

package main

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// delayedEcho starts an echo behind a relay, and returns a lab that reaches it through the relay.
func delayedEcho(t *testing.T) *lab {
	t.Helper()
	l := (&lab{dir: t.TempDir(), delayed: true}).openBeside(echoServer, setup{})
	t.Cleanup(l.close)
	return l
}

func TestTheRelayKeepsTheBytesAndTheirOrder(t *testing.T) {
	conn, err := net.Dial("tcp", delayedEcho(t).addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	sent, received := make([]byte, 1<<20), make([]byte, 1<<20)
	rand.Read(sent)
	go conn.Write(sent)
	if _, err := io.ReadFull(conn, received); err != nil || !bytes.Equal(sent, received) {
		t.Errorf("other bytes came back than were sent; error: %v", err)
	}
}

func TestTrafficThatBypassesTheDelayFailsTheRun(t *testing.T) {
	l := delayedEcho(t)
	measure := func(roundTrips int) error {
		_, err := l.measureDelayed(l.gather(load{clients: 1, keys: 1}), 20*time.Millisecond, roundTrips)
		return err
	}
	if err := measure(2); err != nil {
		t.Fatalf("with all traffic through the relay: %v", err)
	}
	if err := measure(100_000); err == nil || !strings.Contains(err.Error(), "the delay alone") {
		t.Errorf("with fewer round trips than the system needs: %v", err)
	}
	direct, err := net.Dial("tcp", l.listenAddr(l.addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()
	if err := measure(2); err == nil || !strings.Contains(err.Error(), "bypasses the delay") {
		t.Errorf("with a direct connection: %v", err)
	}
}
