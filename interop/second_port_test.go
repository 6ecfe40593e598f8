package interop

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/server/servertest"
	"ticketing.internal/server/servertest/freeport"
	"ticketing.internal/tlsconf/tlstest"
)

const testFingerprint = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

// The published clients that need the second port.
var (
	python3 = published{"python 0.3.0", "python-0.3.0/saro_ticketing", []string{"python3", "./python-0.3.0/driver.py"}}
	rust3   = published{"rust 0.3.0", rustDriver, []string{"./" + rustDriver, "0.3.0"}}
	rust4   = published{"rust 0.4.0", rustDriver, []string{
		"env", "FINGERPRINT=" + testFingerprint, "./" + rustDriver, "0.4.0",
	}}
)

func laterClients() []published { return []published{python3, rust3, rust4} }

// startBothPorts starts a single server, and returns it with the address of its second port.
func startBothPorts(t *testing.T, environ ...string) (s *server, second string) {
	t.Helper()
	second = freeLocalhost(t)
	return startServer(t, append(environ, "TICKETING_COMPAT_LISTEN="+second)...), second
}

// everyClient returns our own client, and each of these that is installed.
func everyClient(t *testing.T, clients []published, first, second []string) []locker {
	t.Helper()
	needsInstalled(t)
	lockers := []locker{newGoClientOf(t, first...)}
	for _, p := range clients {
		if p.isInstalled() {
			lockers = append(lockers, p.startReadyAt(t, second...))
		}
	}
	if len(lockers) == 1 {
		t.Skip("no client of the second port is installed")
	}
	return lockers
}

// With a second port, the grants of v0 come behind a guard. Every published client waits in the same queue.
func TestBothPortsHaveOneQueue(t *testing.T) {
	needsInstalled(t)
	s, second := startBothPorts(t)
	lockers := everyClient(t, laterClients(), []string{s.Addr()}, []string{second})
	for _, p := range publishedClients() {
		if p.isInstalled() {
			lockers = append(lockers, p.startReady(t, s))
		}
	}
	contend(t, []string{"seat", "열쇠-🔑", strings.Repeat("k", 128)}, 2, 20, lockers...)
	checkOrder(t, s, lockers)
}

func TestSecondPortRefuses(t *testing.T) {
	needsInstalled(t)
	forEach(t, laterClients(), func(t *testing.T, p published) {
		s, second := startBothPorts(t)
		d := p.startReadyAt(t, second)
		refused := timedOut
		if p.name == rust4.name {
			refused = failed("protocol")
		}
		if _, err := d.acquire("a\x01b", 60, 60); err != refused {
			t.Errorf("a control character in the key: %v; want %v", err, refused)
		}
		if _, err := d.acquire("seat", 60, 251); err != timedOut && err != failed("unsupported_duration") {
			t.Errorf("a lease of 251 s: %v", err)
		}
		late := mustAcquire(t, d, "seat", 1)
		next := mustAcquire(t, newGoClient(t, s), "seat", 60)
		mustRelease(t, late, false)
		// A starved server may miss the 100 ms that wire 3 leaves it.
		if _, err := d.acquire("seat", 1, 60); err != timedOut && err != indeterminate {
			t.Errorf("acquire of a held key: %v", err)
		}
		s.domain.AwaitWaiters(0)
		mustRelease(t, next, true)
	})
}

func TestSecondPortWithAWrongSecret(t *testing.T) {
	needsInstalled(t)
	forEach(t, laterClients(), func(t *testing.T, p published) {
		s, second := startBothPorts(t)
		began := time.Now()
		d := p.start(t, second, testToken+"x", "")
		d.ready(1)
		if _, err := d.acquire("seat", 2, 60); err != timedOut && err != notConnected && err != failed("auth") {
			t.Errorf("acquire with a wrong secret: %v", err)
		}
		eventually(t, "the log says why", func() bool { return strings.Contains(s.Log(), "has the wrong secret") })
		// Each of the client's two connections may come back once a second.
		failures := s.metric(t, "ticketing_auth_failures_total")
		if took := time.Since(began); failures < 1 || failures > 2*(took.Seconds()+1) {
			t.Errorf("%v logins in %v", failures, took)
		}
	})
}

func TestSecondPortWithTLS(t *testing.T) {
	needsInstalled(t)
	files := tlstest.New(t, "localhost")
	forEach(t, laterClients(), func(t *testing.T, p published) {
		_, second := startBothPorts(t, "TICKETING_TLS_CERT="+files.Cert, "TICKETING_TLS_KEY="+files.Key)
		_, port, _ := net.SplitHostPort(second)
		d := p.start(t, net.JoinHostPort("localhost", port), testToken, files.CA)
		if !d.ready(int(testTime.Seconds())) {
			t.Fatal("does not connect by TLS")
		}
		mustRelease(t, mustAcquire(t, d, "seat", 60), true)
	})
}

func TestSetsOfWire3(t *testing.T) {
	needsInstalled(t)
	forEach(t, []published{rust4}, func(t *testing.T, p published) {
		s, second := startBothPorts(t)
		own, d := newGoClient(t, s), p.startReadyAt(t, second)
		set := mustAcquire(t, d, "c a b", 60)
		for _, key := range []string{"a", "b", "c"} {
			if _, err := own.acquire(key, 0, 60); !errors.Is(err, client.ErrTimeout) {
				t.Errorf("acquire of %s, which the set holds: %v", key, err)
			}
		}
		mustRelease(t, set, true)
		last := mustAcquire(t, own, "c", 60)
		if _, err := d.acquire("a b c", 0, 60); err != timedOut {
			t.Errorf("acquire of a set with a held key: %v", err)
		}
		mustRelease(t, mustAcquire(t, own, "a", 60), true)
		mustRelease(t, last, true)
		contend(t, []string{"a b c"}, 4, 20, d, p.startReadyAt(t, second))
	})
}

func TestForkedWorkerDoesNotGetItsParentsLock(t *testing.T) {
	needsInstalled(t)
	forEach(t, []published{python3}, func(t *testing.T, _ published) {
		_, second := startBothPorts(t)
		script := filepath.Join(os.Getenv(dirVariable), "python-0.3.0", "fork.py")
		out, err := exec.CommandContext(t.Context(), "python3", script, second, testToken).Output()
		if want := "parent granted\nworker failed timeout\nparent released True\n"; err != nil || string(out) != want {
			t.Errorf("%v:\n%swant:\n%s", err, out, want)
		}
	})
}

// Each client asks for a key that is valid on the other port too, and the server grants it.
// The client must not see that.
func TestClientOnTheWrongPortGetsNoLock(t *testing.T) {
	needsInstalled(t)
	forEach(t, slices.Concat(publishedClients(), laterClients()), func(t *testing.T, p published) {
		t.Parallel()
		s, second := startBothPorts(t)
		addr := second
		switch p.name {
		case rust4.name:
			addr = s.Addr()
		case python3.name, rust3.name:
			addr = withReadableOwners(t, s.Addr())
		}
		d := p.start(t, addr, testToken, "")
		d.ready(1)
		if g, err := d.acquire("a-key-of-over-8-bytes", 2, 60); !errors.As(err, new(failed)) {
			t.Errorf("acquire: %+v, %v", g, err)
		}
		if grants := s.metric(t, "ticketing_grants_total"); grants == 0 && p.name != rust4.name {
			t.Errorf("the server has granted nothing, so no guard was tried\n%s", s.Log())
		}
	})
}

// All clients hold a key of their own and compete for another one, while two leaders are killed.
func TestSecondPortThroughTwoKilledLeaders(t *testing.T) {
	needsInstalled(t)
	var second []string
	options := []servertest.Option{servertest.Env("TICKETING_COMPAT_FINGERPRINT=" + testFingerprint)}
	for seat := 1; seat <= 3; seat++ {
		second = append(second, freeport.Addr(t))
		options = append(options, servertest.SeatEnv(seat, "TICKETING_COMPAT_LISTEN="+second[seat-1]))
	}
	c := startCluster(t, options...)
	lockers := everyClient(t, laterClients(), c.addrs(), second)
	var seat section
	for range 2 {
		leader := c.leader()
		checkOrder(t, leader, lockers)
		var kept []grant
		for i, l := range lockers {
			kept = append(kept, mustAcquire(t, l, strings.Repeat("k", i+1), 200))
		}
		stop := seat.compete(t, lockers)
		seat.awaitTurns(t)
		leader.Kill()
		c.leader()
		seat.awaitTurns(t)
		for _, g := range kept {
			mustRelease(t, g, true)
		}
		stop()
		leader.Start()
		leader.AwaitReady()
	}
	checkOrder(t, c.leader(), lockers)
	t.Logf("%d clients, the last token is %d", len(lockers), seat.lastToken.Load())
}

// section is a critical section, which notices when two clients are in it.
type section struct {
	inside    atomic.Int64
	lastToken atomic.Uint64
	turns     []atomic.Int64
}

// compete has all clients enter the section again and again, until stop is called.
func (s *section) compete(t *testing.T, lockers []locker) (stop func()) {
	var stopped atomic.Bool
	var all sync.WaitGroup
	s.turns = make([]atomic.Int64, len(lockers))
	for i, l := range lockers {
		all.Go(func() {
			for !stopped.Load() {
				if s.enter(t, l) {
					s.turns[i].Add(1)
				}
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		all.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// enter takes one turn. The lease is short, because a grant that dies with its leader blocks the key until it ends.
func (s *section) enter(t *testing.T, l locker) bool {
	g, err := l.acquire(contestKey, int(testTime.Seconds()), contestLease)
	if err != nil {
		if err != indeterminate && err != failed("insufficient_lease") && !errors.Is(err, client.ErrIndeterminate) {
			t.Errorf("acquire by %T: %v", l, err)
		}
		<-time.After(20 * time.Millisecond)
		return false
	}
	if s.inside.Add(1) > 1 {
		t.Errorf("two hold %q", contestKey)
	}
	if last := s.lastToken.Swap(g.token); g.token <= last {
		t.Errorf("token %d after %d", g.token, last)
	}
	<-time.After(2 * time.Millisecond)
	s.inside.Add(-1)
	if _, err := g.release(); err != nil {
		t.Logf("release by %T: %v", l, err) // The lock ends with its lease.
	}
	return true
}

// awaitTurns waits until every client has had ten more turns.
func (s *section) awaitTurns(t *testing.T) {
	t.Helper()
	for i := range s.turns {
		before := s.turns[i].Load()
		eventually(t, "each client gets its turns", func() bool { return s.turns[i].Load() >= before+10 })
	}
}

// freeLocalhost returns a free address that the name localhost leads to.
func freeLocalhost(t *testing.T) string {
	t.Helper()
	port, err := freeport.Port("127.0.0.1", 0)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", port)
}
