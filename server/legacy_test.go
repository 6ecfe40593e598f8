package server

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"ticketing.internal/server/config"
	"ticketing.internal/wire"
)

func TestLegacyQueuesWithV1InOneFIFO(t *testing.T) {
	t.Parallel()
	ts := startServer(t, nil)
	holder, old, young := ts.session(t), ts.legacy(t), ts.session(t)
	holder.send(acquire(1, "k", 0, 30_000))
	held := holder.expect(wire.OpGranted, 0, 1)
	old.send(acquireV0("k", 60, 60))
	await(t, "the v0 waiter", func() bool { return ts.stats().Waiters == 1 })
	young.send(acquire(2, "k", 60_000, 30_000))
	await(t, "the v1 waiter", func() bool { return ts.stats().Waiters == 2 })
	holder.send(release(1, held.Token, "k"))
	first := old.expectGrant("k")
	old.send(releaseV0("k"))
	old.expectLine("Rk\n")
	if second := young.expect(wire.OpGranted, 0, 2); !(held.Token < first && first < second.Token) {
		t.Fatalf("tokens %d, %d, %d", held.Token, first, second.Token)
	}
}

func TestLegacyReleaseMeansTheConnectionsOwnOldestGrant(t *testing.T) {
	t.Parallel()
	ts := startServer(t, nil)
	a, b := ts.legacy(t), ts.legacy(t)
	a.send(acquireV0("k", 1, 60))
	a.expectGrant("k")
	b.send(releaseV0("k")) // never another's
	b.expectLine("Nk\n")
	a.send(releaseV0("k"))
	a.expectLine("Rk\n")
	a.send(releaseV0("k"))
	a.expectLine("Nk\n")
}

// A grant that nobody gave back costs the next release of its key an N.
func TestLegacyForgottenReleaseCostsTheNext(t *testing.T) {
	t.Parallel()
	ts := startServer(t, nil)
	c := ts.legacy(t)
	c.send(acquireV0("k", 5, 1))
	c.expectGrant("k") // expires
	c.send(acquireV0("k", 5, 60))
	c.expectGrant("k")
	c.send(join(releaseV0("k"), releaseV0("k")))
	c.expectLine("Nk\nRk\n")
}

// Clients match replies by operation and key, first in first out: a younger acquire's T waits for an older's answer.
func TestLegacyRepliesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	ts := startServer(t, nil)
	holder, c := ts.session(t), ts.legacy(t)
	holder.send(acquire(1, "k", 0, 30_000))
	held := holder.expect(wire.OpGranted, 0, 1)
	c.send(join(acquireV0("k", 60, 60), acquireV0("k", 1, 60), acquireV0("k", 5, 0)))
	c.expectLine("Einvalid_lease\n") // the E at once, its T in its order
	await(t, "the end of the shorter wait", func() bool { return ts.stats().Waiters == 1 })
	holder.send(release(1, held.Token, "k"))
	c.expectGrant("k")
	c.expectLine("Tk\nTk\n")
}

func TestLegacyKeysWithNewlinesInTheFixedPart(t *testing.T) {
	t.Parallel()
	ts := startServer(t, nil)
	c := ts.legacy(t)
	c.send(acquireV0("k", 0x0a0a, 0x0a)) // wait 2570 s, lease 10 s
	c.expectGrant("k")
	c.send([]byte("\n\nRk\n"))
	c.expectLine("Rk\n")
}

func TestLegacyOff(t *testing.T) {
	t.Parallel()
	ts := startServer(t, func(c *config.Config) { c.Legacy = false })
	c := ts.dial(t)
	c.send([]byte("A"))
	c.expectLine("Enot_active\n")
	c.expectEnd()
	ts.session(t)
}

// A release that comes right behind its acquire waits for the acquire's fate, also where a majority has to record the grant first.
func TestLegacyPipelinedPairsOnACluster(t *testing.T) {
	t.Parallel()
	leader := newCluster(t, 3).startAll().leader()
	c, other := leader.legacy(t), leader.legacy(t)
	for range 3 {
		c.send(join(acquireV0("k", 5, 60), releaseV0("k")))
		c.expectGrant("k")
		c.expectLine("Rk\n")
	}
	// Each release means the next grant, and none is left for the last.
	c.send(join(acquireV0("k", 5, 60), acquireV0("k", 5, 60), releaseV0("k"), releaseV0("k"), releaseV0("k")))
	c.expectGrant("k")
	c.expectLine("Rk\n")
	c.expectGrant("k")
	c.expectLine("Rk\nNk\n")
	// An acquire that somebody else's lock holds up is not waited for.
	other.send(acquireV0("k", 5, 60))
	other.expectGrant("k")
	c.send(join(acquireV0("k", 60, 60), releaseV0("k")))
	c.expectLine("Nk\n")
	other.send(releaseV0("k"))
	other.expectLine("Rk\n")
	c.expectGrant("k")
}

// Where a grant waits for the disk, a release means none of a later acquire either: that may be granted in the moment when the release before is.
func TestLegacyReleaseMeansNoLaterAcquire(t *testing.T) {
	t.Parallel()
	ts := startServer(t, func(c *config.Config) { c.StateDir, c.AllowVolatileStateDir = t.TempDir(), true })
	c := ts.legacy(t)
	c.send(join(acquireV0("k", 5, 60), releaseV0("k"), releaseV0("k"), acquireV0("k", 5, 60)))
	c.expectGrant("k")
	c.expectLine("Rk\nNk\n")
	c.expectGrant("k")
	c.send(releaseV0("k"))
	c.expectLine("Rk\n")
}

// Answers that wait behind an older one cost memory: all connections together may have so many, and one that adds more is closed.
func TestLegacyAnswersThatWaitAreBounded(t *testing.T) {
	t.Parallel()
	ts := startServer(t, func(c *config.Config) { c.MaxWaiters = 100 })
	holder := ts.session(t)
	holder.send(acquire(1, "k", 0, 30_000))
	holder.expect(wire.OpGranted, 0, 1)
	behind := func(n int) []byte { // one waits, and the answers to the others wait behind it
		b := acquireV0("k", 60, 60)
		for range n {
			b = append(b, acquireV0("k", 60, 0)...)
		}
		return b
	}
	kept, closed := ts.legacy(t), ts.legacy(t)
	kept.send(behind(60))
	kept.expectLine(strings.Repeat("Einvalid_lease\n", 60))
	closed.send(behind(41))
	if _, err := io.Copy(io.Discard, closed.in); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("a connection whose answers are over the limit stays open")
	}
	again := ts.legacy(t)
	again.send(behind(40))
	again.expectLine(strings.Repeat("Einvalid_lease\n", 40))
}
