//go:build linux || darwin

package gocronlock_test

import (
	"context"
	"errors"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client"
	gocronlock "ticketing.internal/client/gocron"
	"ticketing.internal/server/servertest"
)

// longRound is so long that no test crosses its end.
const longRound = 366 * 24 * time.Hour

func newLocker(t *testing.T, b *client.Broker, byName map[string]client.OnceOptions) *gocronlock.Locker {
	t.Helper()
	locker, err := gocronlock.NewLocker(b, client.OnceOptions{Round: longRound}, byName)
	if err != nil {
		t.Fatal(err)
	}
	return locker
}

// lockAndUnlock does what gocron does around a job that takes no time.
func lockAndUnlock(t *testing.T, locker *gocronlock.Locker, name string) error {
	lock, err := locker.Lock(t.Context(), name)
	if err != nil {
		return err
	}
	return lock.Unlock(t.Context())
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for limit := time.Now().Add(time.Minute); !holds(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal("waited in vain until", what)
		}
	}
}

func TestLockerKeepsTheRoundAfterUnlock(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	first, second := newLocker(t, server.Broker(), nil), newLocker(t, server.Broker(), nil)
	long := strings.Repeat("n", 100)
	for _, name := range []string{"report", "two words", "two_words", "", long, long + "1", long + "2", "\xff"} {
		if err := lockAndUnlock(t, first, name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
		if err := lockAndUnlock(t, second, name); !errors.Is(err, gocronlock.ErrSkipped) {
			t.Errorf("%q on the second instance: %v", name, err)
		}
	}
	ran, err := server.Broker().Once(t.Context(), long, client.OnceOptions{Round: longRound}, nil)
	if ran || err != nil {
		t.Errorf("Once does not share the round: %v, %v", ran, err)
	}
}

func TestLockerLeadsUntilUnlockWithNoOverlap(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	byName := map[string]client.OnceOptions{"export": {Round: time.Second, NoOverlap: true}}
	first, second := newLocker(t, server.Broker(), byName), newLocker(t, server.Broker(), byName)
	ctx, cancel := context.WithCancel(t.Context())
	lock, err := first.Lock(ctx, "export")
	if err != nil {
		t.Fatal(err)
	}
	cancel() // gocron does this at its shutdown, while the job may still run.
	<-time.After(time.Second)
	if err := lockAndUnlock(t, second, "export"); !errors.Is(err, gocronlock.ErrSkipped) {
		t.Errorf("the next round overlaps: %v", err)
	}
	if err := errors.Join(lock.Unlock(t.Context()), lock.Unlock(t.Context())); err != nil {
		t.Error(err)
	}
	eventually(t, "a later round runs", func() bool { return lockAndUnlock(t, second, "export") == nil })
}

func TestLockerTellsAnErrorFromASkip(t *testing.T) {
	t.Parallel()
	broker := servertest.Start(t).Broker()
	locker := newLocker(t, broker, nil)
	if stats := broker.Stats(); stats.Acquires != 0 {
		t.Errorf("NewLocker has asked for %d keys", stats.Acquires)
	}
	broker.Close()
	if err := lockAndUnlock(t, locker, "report"); !errors.Is(err, client.ErrClosed) {
		t.Errorf("got %v, want ErrClosed", err)
	}
}

func TestMistakesAreFoundAtTheStart(t *testing.T) {
	t.Parallel()
	broker := servertest.Start(t).Broker()
	for _, bad := range []client.OnceOptions{
		{}, {Round: 1500 * time.Millisecond}, {Round: time.Hour, Window: time.Hour},
		{Round: time.Hour, ReleaseOnFailure: true}, {Round: time.Hour, Scheduled: time.Now()},
	} {
		_, asDefault := gocronlock.NewLocker(broker, bad, nil)
		_, byName := gocronlock.NewLocker(broker, client.OnceOptions{Round: time.Hour},
			map[string]client.OnceOptions{"job": bad})
		if !errors.Is(asDefault, client.ErrInvalid) || !errors.Is(byName, client.ErrInvalid) {
			t.Errorf("%+v gives %v and %v", bad, asDefault, byName)
		}
	}
	if _, err := gocronlock.NewElector(broker, "scheduler", time.Second); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("a lease of 1 s gives %v", err)
	}
}

func TestAMistakeNamesItsJob(t *testing.T) {
	t.Parallel()
	_, err := gocronlock.NewLocker(servertest.Start(t).Broker(), client.OnceOptions{Round: time.Hour},
		map[string]client.OnceOptions{"daily mail": {}})
	if err == nil || !strings.Contains(err.Error(), "daily mail") {
		t.Errorf("got %v", err)
	}
}

// logLines passes on each line of a logger.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// This test replaces the default logger, so it is not parallel.
func TestALostOrRefusedLeadIsLogged(t *testing.T) {
	lines := make(logLines, 16)
	defer log.SetOutput(log.Writer())
	log.SetOutput(lines)
	expect := func(name string) {
		t.Helper()
		select {
		case line := <-lines:
			if !strings.Contains(line, "WARN") || !strings.Contains(line, name) {
				t.Errorf("the log says %q, want a warning about %q", line, name)
			}
		case <-time.After(time.Minute):
			t.Errorf("the log says nothing about %q", name)
		}
	}
	server := servertest.Start(t)
	broker := server.Broker()
	locker := newLocker(t, broker, map[string]client.OnceOptions{"daily mail": {Round: longRound, NoOverlap: true}})
	lock, err := locker.Lock(t.Context(), "daily mail")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Unlock(t.Context())
	broker.Close() // A program does this when gocron's Shutdown has given up waiting for the job.
	expect("daily mail")

	broker = server.Broker()
	newElector(t, broker, 250*time.Second)
	broker.Close()
	expect("scheduler")

	server = servertest.Start(t, servertest.Env("TICKETING_TOKEN=tk-only:billing/@0123456789abcdef"))
	broker = server.Broker()
	if _, err := gocronlock.NewElector(broker, "scheduler", time.Minute); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("a name that the secret does not allow gives %v", err)
	}
	node := server.StopLeader()
	eventually(t, "the client notices the outage", func() bool {
		_, err := broker.Acquire(t.Context(), "other", 0, time.Minute)
		return errors.Is(err, client.ErrBusy)
	})
	newElector(t, broker, time.Minute)
	node.Start()
	expect("begin with billing/")
}

// This test replaces the default logger, so it is not parallel.
func TestARevokedSecretIsLoggedOnce(t *testing.T) {
	lines := make(logLines, 64)
	defer log.SetOutput(log.Writer())
	log.SetOutput(lines)
	file := filepath.Join(t.TempDir(), "token")
	putInForce := func(secret string) {
		err := os.WriteFile(file+".new", []byte(secret), 0o600)
		if err = errors.Join(err, os.Rename(file+".new", file)); err != nil {
			t.Fatal(err)
		}
	}
	putInForce("the-secret-of-the-team")
	server := servertest.Start(t, servertest.Env("TICKETING_TOKEN_FILE="+file))
	rival := server.Broker()
	if _, err := rival.Lock(t.Context(), "scheduler", time.Minute, 250*time.Second); err != nil {
		t.Fatal(err)
	}
	rival.Close() // That keeps the lock, and leaves one client to warn.
	broker := server.Broker()
	standby := newElector(t, broker, 250*time.Second)
	server.AwaitWaiters(1)

	putInForce("the-secret-of-another-team")
	eventually(t, "IsLeader gives ErrAuth", func() bool {
		return errors.Is(standby.IsLeader(t.Context()), client.ErrAuth)
	})

	locker := newLocker(t, broker, nil)
	for range 2 {
		if err := lockAndUnlock(t, locker, "report"); !errors.Is(err, client.ErrAuth) {
			t.Errorf("Lock gives %v, want ErrAuth", err)
		}
	}
	eventually(t, "a warning is logged", func() bool { return len(lines) > 0 })
	if line := <-lines; !strings.Contains(line, "refused the secret") || len(lines) > 0 {
		t.Errorf("the log says %q and %d more lines, want only the refusal", line, len(lines))
	}
}

func newElector(t *testing.T, b *client.Broker, lease time.Duration) *gocronlock.Elector {
	t.Helper()
	elector, err := gocronlock.NewElector(b, "scheduler", lease)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(elector.Close)
	return elector
}

func TestElectorHandsOverAtClose(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	first := newElector(t, server.Broker(), 250*time.Second)
	second := newElector(t, server.Broker(), 250*time.Second)
	if a, b := first.IsLeader(t.Context()), second.IsLeader(t.Context()); a != nil || b == nil {
		t.Fatalf("the first says %v, and the second %v", a, b)
	}
	first.Close()
	if err := first.IsLeader(t.Context()); !errors.Is(err, gocronlock.ErrNotLeader) {
		t.Errorf("after Close: %v", err)
	}
	eventually(t, "the second leads", func() bool { return second.IsLeader(t.Context()) == nil })
}

func TestElectorLeadsAgainAfterAnOutage(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t)
	elector := newElector(t, server.Broker(), 3*time.Second)
	node := server.StopLeader()
	eventually(t, "the lead is lost", func() bool { return elector.IsLeader(t.Context()) != nil })
	node.Start()
	eventually(t, "it leads again", func() bool { return elector.IsLeader(t.Context()) == nil })
}
