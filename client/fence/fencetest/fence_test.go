package fencetest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ticketing.internal/client/fence"
)

const stressWorkers = 8

// levels are the isolation levels of the database servers.
var levels = []sql.IsolationLevel{
	sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable,
}

// database is a running database with the table of marks.
type database struct {
	db      *sql.DB // for setting up and looking on
	dialect fence.Dialect
	levels  []sql.IsolationLevel
	heading string               // of its section in the README
	drivers map[string]beginFunc // the ways to it in Go
	// retry reports whether the README says to run the transaction again after this error.
	retry func(error, sql.IsolationLevel) bool
	// awaitWaiter returns when a transaction waits for another.
	awaitWaiter func(*testing.T)
	// readersExclude says that no transaction commits while another that has read is open.
	readersExclude bool

	accounts int // how many there are
}

// holders play the holders of one lock, which guards one account.
type holders struct {
	*testing.T
	*database
	beginAt beginFunc
	level   sql.IsolationLevel
	key     string // also the ID of the account
}

// run runs every scenario through every driver, and through the statements of the README.
func (d *database) run(t *testing.T) {
	// An account has the token of its last writer, and counts its writes.
	must(t, d.db, `CREATE TABLE account (id BIGINT PRIMARY KEY, writer BIGINT NOT NULL DEFAULT 0,
		writes BIGINT NOT NULL DEFAULT 0, fence BIGINT NOT NULL DEFAULT 0)`)
	type scenarios map[string]func(*holders)
	play := func(name string, begin beginFunc, levels []sql.IsolationLevel, scenarios scenarios) {
		for _, level := range levels {
			for scenario, play := range scenarios {
				t.Run(fmt.Sprintf("%s/%v/%s", name, level, scenario), func(t *testing.T) {
					d.accounts++
					h := &holders{t, d, begin, level, strconv.Itoa(d.accounts)}
					must(t, d.db, "INSERT INTO account (id) VALUES ("+h.key+")")
					play(h)
				})
			}
		}
	}
	always := scenarios{
		"tokens":                                tokens,
		"rollback leaves no mark":               rollback,
		"paused holder":                         pausedHolder,
		"lower token waits behind a higher one": lowerBehindHigher,
		"higher token waits behind a lower one": higherBehindLower,
		"the same token waits behind itself":    behindItself,
		"the one before rolls back":             behindRollback,
		"stress":                                stress,
	}
	for name, begin := range d.drivers {
		play(name, begin, d.levels, always)
		play(name, begin, d.levels[:1], scenarios{
			"keys are bytes":             keysAreBytes,
			"tokens of 2^63 and more":    hugeTokens,
			"mark first and write later": markFirst,
			"ended context":              endedContext,
		})
	}
	readme := throughSQL(d.db, documentedCheck(t, d.heading, d.dialect))
	play("README", readme, d.levels, always)
	play("README", readme, d.levels[:1], scenarios{"keys are bytes": keysAreBytes})
	play("README, own row", throughSQL(d.db, ownRowCheck(t, d.dialect)), d.levels, always)
}

func (h *holders) begin() transaction {
	h.Helper()
	tx, err := h.beginAt(h.level)
	h.ok(err)
	h.Cleanup(func() { tx.Rollback() })
	return tx
}

func (h *holders) ok(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *holders) stale(err error) {
	h.Helper()
	if !errors.Is(err, fence.ErrStale) {
		h.Fatalf("got %v, want ErrStale", err)
	}
}

func (h *holders) check(tx transaction, token uint64) error {
	return tx.check(context.Background(), h.key, token)
}

// write reads the account and writes it back, so that a write is lost if two holders overlap.
func (h *holders) write(tx transaction, token uint64) error {
	writes, err := tx.number("SELECT writes FROM account WHERE id = " + h.key)
	if err != nil {
		return err
	}
	return tx.exec(fmt.Sprintf("UPDATE account SET writer = %d, writes = %d WHERE id = %s", token, writes+1, h.key))
}

// finish ends a transaction whose check returned err. It runs the transaction again if the README says so.
func (h *holders) finish(tx transaction, token uint64, err error) error {
	h.Helper()
	if err == nil {
		h.ok(h.write(tx, token))
		return tx.Commit()
	}
	tx.Rollback()
	if h.retry(err, h.level) {
		return h.work(token)
	}
	return err
}

// work is a holder's transaction, from its beginning to its end.
func (h *holders) work(token uint64) error {
	h.Helper()
	tx := h.begin()
	return h.finish(tx, token, h.check(tx, token))
}

func (h *holders) expect(writer, writes uint64) {
	h.Helper()
	var got [2]uint64
	h.ok(h.db.QueryRow("SELECT writer, writes FROM account WHERE id = "+h.key).Scan(&got[0], &got[1]))
	if want := [2]uint64{writer, writes}; got != want {
		h.Fatalf("the last writer and the count of writes are %d, want %d", got, want)
	}
}

func tokens(h *holders) {
	h.ok(h.work(5))
	h.ok(h.work(5)) // the same grant again
	h.stale(h.work(4))
	h.expect(5, 2)
	h.ok(h.work(10))
	h.stale(h.work(9)) // larger as text
	h.stale(h.work(0))
	h.ok(h.work(math.MaxInt64 - 1))
	h.stale(h.work(math.MaxInt64 - 2)) // equal as floating-point numbers
	tx := h.begin()
	h.ok(h.check(tx, math.MaxInt64))
	h.ok(h.finish(tx, math.MaxInt64, h.check(tx, math.MaxInt64))) // twice in one transaction
	h.stale(h.work(math.MaxInt64 - 1))
	h.expect(math.MaxInt64, 5)
}

// No server grants such a token. It is neither cut nor taken for a negative number, and leaves the mark alone.
func hugeTokens(h *holders) {
	h.ok(h.work(5))
	for _, token := range []uint64{1 << 63, 1<<63 + 7, math.MaxUint64} {
		tx := h.begin()
		if err := h.check(tx, token); err == nil || errors.Is(err, fence.ErrStale) {
			h.Errorf("token %d: got %v, want an error that is not ErrStale", token, err)
		}
		h.ok(tx.Commit())
	}
	h.stale(h.work(4))
	h.ok(h.work(5))
}

func rollback(h *holders) {
	tx := h.begin()
	h.ok(h.check(tx, 9))
	h.ok(h.write(tx, 9))
	h.ok(tx.Rollback())
	h.ok(h.work(3))
	h.expect(3, 1)
}

// A holder is paused past its lease between any two of its steps, and another works meanwhile.
func pausedHolder(h *holders) {
	// Before its transaction.
	h.ok(h.work(6))
	h.stale(h.work(5))

	// After the beginning of its transaction.
	paused := h.begin()
	h.ok(h.work(7))
	h.stale(h.finish(paused, 6, h.check(paused, 6)))

	if h.readersExclude {
		return
	}

	// After a first read, whose snapshot still has its own token as the mark.
	paused = h.begin()
	_, err := paused.number("SELECT count(*) FROM account WHERE id = 0")
	h.ok(err)
	h.ok(h.work(8))
	h.stale(h.finish(paused, 7, h.check(paused, 7)))
	h.expect(8, 3)
}

// concurrent checks the second token while the transaction of the first is open, ends that one, and finishes the other.
func (h *holders) concurrent(first, second uint64, end func(transaction) error) error {
	h.Helper()
	one, two := h.begin(), h.begin()
	h.ok(h.check(one, first))
	h.ok(h.write(one, first))
	result := make(chan error, 1)
	go func() { result <- h.check(two, second) }()
	h.awaitWaiter(h.T)
	select {
	case err := <-result:
		h.Fatalf("token %d was not kept waiting by token %d: %v", second, first, err)
	default:
	}
	h.ok(end(one))
	return h.finish(two, second, <-result)
}

func lowerBehindHigher(h *holders) {
	h.stale(h.concurrent(6, 5, transaction.Commit)) // The mark is new.
	h.stale(h.concurrent(8, 7, transaction.Commit))
	h.expect(8, 2)
}

func higherBehindLower(h *holders) {
	h.ok(h.concurrent(5, 6, transaction.Commit)) // The mark is new.
	h.ok(h.concurrent(7, 8, transaction.Commit))
	h.expect(8, 4)
}

func behindItself(h *holders) {
	h.ok(h.concurrent(5, 5, transaction.Commit))
	h.ok(h.concurrent(5, 5, transaction.Commit)) // Neither changes the mark.
	h.expect(5, 4)
}

// A higher token whose transaction came to nothing was never at work.
func behindRollback(h *holders) {
	h.ok(h.concurrent(6, 5, transaction.Rollback))
	h.expect(5, 1)
}

// Many holders with tokens in any order commit or roll back. None follows a higher token, and no write is lost.
func stress(h *holders) {
	var commits atomic.Uint64
	attempt := func(token uint64, commit bool) error {
		tx, err := h.beginAt(h.level)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := h.check(tx, token); err != nil {
			return err
		}
		if writer, err := tx.number("SELECT writer FROM account WHERE id = " + h.key); err != nil {
			return err
		} else if uint64(writer) > token {
			return fmt.Errorf("token %d was accepted after %d", token, writer)
		}
		if err := h.write(tx, token); err != nil || !commit {
			return err
		}
		if err = tx.Commit(); err == nil {
			commits.Add(1)
		}
		return err
	}
	var workers sync.WaitGroup
	for i := range stressWorkers {
		random := rand.New(rand.NewPCG(uint64(i), uint64(h.level)))
		workers.Go(func() {
			for n := range 12 {
				token, commit := uint64(n*4+random.IntN(20)), random.IntN(4) > 0
				err := attempt(token, commit)
				for h.retry(err, h.level) {
					err = attempt(token, commit)
				}
				if err != nil && !errors.Is(err, fence.ErrStale) {
					h.Error(err)
				}
			}
		})
	}
	workers.Wait()
	if commits.Load() == 0 {
		h.Error("nothing was committed")
	}
	h.ok(h.work(1000))
	h.expect(1000, commits.Load()+1)
}

// The wrong way is to raise the mark in a transaction of its own, and to write afterwards. It ends in the accident that
// fencing should prevent.
func markFirst(h *holders) {
	mark := h.begin()
	h.ok(h.check(mark, 5))
	h.ok(mark.Commit())
	h.ok(h.work(6)) // The next holder works while the first is paused.
	h.ok(h.finish(h.begin(), 5, nil))
	h.expect(5, 2)
}

// Each key has a lower token than the one before, and would be stale if the database took the two for one.
func keysAreBytes(h *holders) {
	long := strings.Repeat("k", 120)
	keys := []string{
		"a", "A", "a ", "a  ", "ä", "a\u0308", "é", "e\u0301", "e", "ﬁ", "fi", "ß", "ss", "k'--", `k"\`, "%", "_",
		"鍵", "🔒", "🔑", "", "0", ".0", "e0", long + "1", long + "2",
	}
	for i, key := range keys {
		token := uint64(100 - i)
		tx := h.begin()
		if err := tx.check(h.Context(), h.key+"0000"+key, token); err != nil {
			h.Errorf("key %q: %v", key, err)
		}
		h.stale(tx.check(h.Context(), h.key+"0000"+key, token-1))
		h.ok(tx.Commit())
	}
}

// A check whose context has ended says why: with the context of a ticket, that the lease has ended.
func endedContext(h *holders) {
	leaseEnded := errors.New("lease ended")
	for _, waits := range []bool{false, true} {
		if waits && h.dialect == fence.SQLite {
			continue // Nothing interrupts its busy timeout.
		}
		other, tx := h.begin(), h.begin()
		h.ok(h.check(other, 1))
		ctx, end := context.WithCancelCause(h.Context())
		var ender sync.WaitGroup
		if waits {
			ender.Go(func() {
				h.awaitWaiter(h.T)
				end(leaseEnded)
			})
		} else {
			end(leaseEnded)
		}
		err := tx.check(ctx, h.key, 1)
		ender.Wait()
		end(nil)
		if !errors.Is(err, leaseEnded) || !errors.Is(err, context.Canceled) {
			h.Errorf("got %v, want both the context's error and its cause", err)
		} else if want := fmt.Sprintf("fence %q: lease ended", h.key); !strings.HasPrefix(err.Error(), want) {
			h.Errorf("got %v, want %s", err, want)
		}
		other.Rollback()
		tx.Rollback()
	}
}

func TestUnknownDialect(t *testing.T) {
	unknown := fence.Dialect(99)
	if got := fence.Schema(unknown); got != "" {
		t.Errorf("got the schema %q", got)
	}
	if err := unknown.Check(t.Context(), nil, "k", 1); err == nil || errors.Is(err, fence.ErrStale) {
		t.Errorf("got %v, want an error that is not ErrStale", err)
	}
}
