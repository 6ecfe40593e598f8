package fencetest

import (
	"database/sql"
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/client/fence"
	"ticketing.internal/client/internal/recipetest"
	"ticketing.internal/server/servertest"
)

// recipeBlocks returns the Go blocks of docs/guides/recipes.md.
func recipeBlocks(t *testing.T) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guides/recipes.md")
	recipetest.ExpectError(t, err, nil)
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks = append(blocks, block[1])
	}
	return blocks
}

func TestRecipesAreThoseOfThePage(t *testing.T) {
	source, err := os.ReadFile("recipes_code_test.go")
	recipetest.ExpectError(t, err, nil)
	_, code, _ := strings.Cut(string(source), " compares the two.\n\n")
	if code != strings.Join(recipeBlocks(t), "\n") {
		t.Error("recipes_code_test.go differs from the Go blocks of docs/guides/recipes.md")
	}
}

func TestRecipesWithADatabase(t *testing.T) {
	t.Parallel()
	db, _ := startPostgres(t)
	run := func(name string, test func(recipetest.Ledger)) {
		t.Run(name, func(t *testing.T) {
			must(t, db, "DELETE FROM ticketing_fence")
			test(recipetest.NewLedger(t, db))
		})
	}
	run("a fenced write", fencedWrite)
	run("a worker that releases", workerReleases)
	run("a worker that is late", workerIsLate)
}

func fencedWrite(l recipetest.Ledger) {
	recipetest.ExpectError(l.T, fenced(l.Context(), l.DB, "account", 43, recipetest.RecordAndFail("43")),
		recipetest.ErrOnPurpose)
	recipetest.ExpectError(l.T, fenced(l.Context(), l.DB, "account", 42, recipetest.Record("42")), nil)
	recipetest.ExpectError(l.T, fenced(l.Context(), l.DB, "account", 41, recipetest.Record("41")), fence.ErrStale)
	l.Expect("42")
}

// submitAsJSON submits from a process that then exits. It returns the message as a worker reads it, after a parser
// that has only floating-point numbers has passed it on.
func submitAsJSON(t *testing.T, server *servertest.Server, id string, enqueueResult error) (held heldLock) {
	t.Helper()
	convert := func(from, to any) {
		text, err := json.Marshal(from)
		recipetest.ExpectError(t, errors.Join(err, json.Unmarshal(text, to)), nil)
	}
	web := server.Broker()
	defer web.Close()
	recipetest.ExpectError(t, submit(t.Context(), web, id, "video", func(message heldLock) error {
		var fields map[string]any
		convert(message, &fields)
		convert(fields, &held)
		return enqueueResult
	}), enqueueResult)
	return held
}

func workerReleases(l recipetest.Ledger) {
	server := servertest.Start(l.T)
	worker := server.Broker()
	// The message was sent, but the queue's answer was lost.
	held := submitAsJSON(l.T, server, "first", recipetest.ErrOnPurpose)
	recipetest.ExpectHeld(l.T, worker, "video")
	recipetest.ExpectError(l.T, finish(l.Context(), worker, l.DB, held, recipetest.RecordAndFail("failed")),
		recipetest.ErrOnPurpose)
	recipetest.ExpectHeld(l.T, worker, "video")
	recipetest.AtOnce(l.T, func() error {
		// One Broker refuses a release that it is sending already. The example says to retry after such an error.
		for deadline := time.Now().Add(patience); ; {
			err := finish(l.Context(), worker, l.DB, held, recipetest.Record("first"))
			if !errors.Is(err, client.ErrUnconfirmed) || time.Now().After(deadline) {
				return err
			}
		}
	})
	recipetest.ExpectFree(l.T, worker, "video")

	// A late duplicate neither repeats the work nor releases the next lock.
	next := submitAsJSON(l.T, server, "next", nil)
	recipetest.ExpectError(l.T, finish(l.Context(), worker, l.DB, held, recipetest.Record("duplicate")), nil)
	recipetest.ExpectHeld(l.T, worker, "video")
	recipetest.ExpectError(l.T, finish(l.Context(), worker, l.DB, next, recipetest.Record("next")), nil)
	l.Expect("first next")
}

func workerIsLate(l recipetest.Ledger) {
	server := servertest.Start(l.T)
	worker := server.Broker()
	late := submitAsJSON(l.T, server, "late", nil)
	server.EndLease("video")
	next := submitAsJSON(l.T, server, "next", nil)
	recipetest.ExpectError(l.T, finish(l.Context(), worker, l.DB, next, func(tx *sql.Tx) error {
		server.EndLease("video") // This lease ends in the middle of the work, but no later holder has written.
		return recipetest.Record("next")(tx)
	}), nil)

	// Two deliveries of the stale message each submit the work again.
	recipetest.ExpectError(l.T, finish(l.Context(), worker, l.DB, late, recipetest.Record("late")), fence.ErrStale)
	first := submitAsJSON(l.T, server, late.ID, nil)
	recipetest.ExpectError(l.T, finish(l.Context(), worker, l.DB, first, recipetest.Record("again")), nil)
	second := submitAsJSON(l.T, server, late.ID, nil)
	recipetest.ExpectError(l.T, finish(l.Context(), worker, l.DB, second, recipetest.Record("twice")), nil)
	recipetest.ExpectFree(l.T, worker, "video")
	l.Expect("next again")
}
