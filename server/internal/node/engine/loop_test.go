package engine

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/wire"
)

func TestLimitsOfAConnection(t *testing.T) {
	t.Run("half-open handshake", func(t *testing.T) {
		h := newHost(t)
		c, _ := h.connect()
		h.pass(4 * time.Second)
		c.sends([]byte{1, 0})
		if h.pass(999 * time.Millisecond); c.ended {
			t.Fatal("it is closed too early")
		}
		if h.pass(time.Millisecond); !c.ended {
			t.Error("it stays open")
		}
	})
	t.Run("wrong token", func(t *testing.T) {
		h := newHost(t)
		c, _ := h.connect()
		c.sends(hello([]byte("another nonce"), ""))
		if h.pass(99 * time.Millisecond); len(c.out) > 0 {
			t.Fatal("guessing is fast")
		}
		h.pass(time.Millisecond)
		expect(t, c.replies(),
			"E0 auth_failed: client and server do not have the same secret, or a proxy between them ends TLS")
		if h.pass(time.Second); !c.ended {
			t.Error("it stays open")
		}
	})
	t.Run("silence", func(t *testing.T) {
		h := newHost(t)
		c, old := h.session(), h.legacy()
		h.pass(30 * time.Second)
		c.sends(ping(1))
		if h.pass(59 * time.Second); c.ended {
			t.Fatal("it is closed too early")
		}
		if h.pass(5 * time.Second); !c.ended || c.reset {
			t.Error("it stays open, or is reset")
		}
		if got := string(old.took()); old.ended || got != strings.Repeat("\n", 9) {
			t.Errorf("a v0 client, which is never closed for silence, got %q in 94 s", got)
		}
	})
	t.Run("client that never reads", func(t *testing.T) {
		h := newHost(t)
		c, other := h.session(), h.session()
		c.room = 40
		c.sends(ping(1), ping(2), ping(3))
		h.pass(9 * time.Second)
		c.took() // progress
		h.pass(9 * time.Second)
		if len(c.out) != 32 || c.ended {
			t.Fatalf("%d bytes came later, closed: %v", len(c.out), c.ended)
		}
		c.room = 0
		c.sends(ping(4))
		if h.pass(10 * time.Second); !c.reset {
			t.Error("it stays open")
		}
		if lines := h.logged(); len(lines) != 1 || !strings.Contains(lines[0], "did not take its replies") {
			t.Errorf("the log says %s", lines)
		}
		other.sends(ping(1))
		expect(t, other.replies(), "P1")
	})
}

// In a full server a new connection takes the place of one in its handshake. Who has proved the token stays.
func TestStrangersMakeRoom(t *testing.T) {
	h := newHost(t)
	h.cfg.Connections = 3
	proved := h.session()
	older, _ := h.connect()
	newer, _ := h.connect()
	from := netip.MustParseAddrPort("10.0.0.2:7")
	next := h.loop.Admit(from, false, nil)
	if h.turn(); next == nil || proved.ended || older.ended || !newer.reset {
		t.Errorf("closed: the session %v, the older stranger %v, the newer one %v; the next one has a place: %v", proved.ended, older.ended, newer.ended, next != nil)
	}
	if h.loop.Admit(from, false, nil) != nil {
		t.Error("who comes from the address with the most finds a place")
	}
	if lines := h.logged(); len(lines) != 1 || !strings.Contains(lines[0], "from=10.0.0.1:2") {
		t.Errorf("the log says %s", lines)
	}
	next.Abandon()
	if n := h.connections; n != 2 {
		t.Errorf("%d places are taken, want 2", n)
	}
}

// A connection that is closed to make room for others may have sent something in the same turn: nothing of that is decided.
func TestClosedSessionIsNotRead(t *testing.T) {
	h := newHost(t)
	c := h.session()
	h.Batch(func(lock.Time) { h.loop.post(mail{do: func() { h.loop.end(h.sessions[1], true) }}) })
	c.sends(acquire(1, "k", 0))
	if held := h.Manager.Stats().Held; held != 0 {
		t.Error("a key is granted to nobody")
	}
	h.Batch(func(lock.Time) {
		if err := h.Manager.CheckInvariants(); err != nil {
			t.Error(err)
		}
	})
}

// One batch may answer more waiters than an outbox may hold. Only a client that does not take them is cut off.
func TestBurstOfReplies(t *testing.T) {
	const waiters = 50_000
	h := newHost(t)
	h.cfg.Limits = lock.Limits{Keys: 1, Waiters: 2 * waiters, WaitersPerKey: 2 * waiters, InFlight: waiters}
	h.cfg.BufferedBytes = 1 << 30
	h.Start(nil)
	h.session().sends(acquire(1, "k", 0))
	reader, deaf := h.session(), h.session()
	for owner := range uint64(waiters) {
		reader.sends(acquire(owner+2, "k", time.Minute))
		deaf.sends(acquire(owner+2, "k", time.Minute))
	}
	deaf.room = 0
	deaf.sends(ping(1)) // it is not read any more
	h.Batch(h.Manager.Drain)
	got := 0
	for range 2 {
		h.turn()
		got += len(reader.took())
	}
	if got /= wire.HeaderSize; got != waiters || reader.ended || !deaf.reset {
		t.Errorf("the reader got %d replies; closed: the reader %v, the other %v", got, reader.ended, deaf.reset)
	}
}
