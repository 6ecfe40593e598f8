//go:build linux && clusters

package repository

import (
	"slices"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// hangingStep works for longer than the watchdog's limit, in short steps. Then it hangs, and ignores its context.
const hangingStep = `
var steps int

func step(ctx context.Context, leader *client.Leadership) error {
	if steps++; steps > 40 {
		slog.Info("hanging")
		select {}
	}
	slog.Info("stepping")
	time.Sleep(100 * time.Millisecond)
	return nil
}
`

func TestAWorkerThatHangsIsReplacedByItsStandby(t *testing.T) {
	t.Parallel()
	blocks := blocksOf(readPage(t, "docs/guides/recipes.md"))
	index := slices.IndexFunc(blocks, isWorker)
	if index < 0 {
		t.Fatal("the recipes have no worker with a watchdog")
	}
	program := buildService(t,
		[2]string{"func work(", blocks[index].text + hangingStep + "\nfunc replaced("},
		[2]string{"5 * time.Minute", "3 * time.Second"},
		[2]string{"client.Forever, 30*time.Second", "client.Forever, 9*time.Second"})
	server := rig.StartServer(t)
	leader := startService(t, program, server)
	leader.awaitLog("stepping")
	standby := startService(t, program, server)

	leader.Await().Expect(t, 1)
	if log := leader.Log.String(); !strings.Contains(log, "hanging") || !strings.Contains(log, "no progress") {
		t.Error("the worker has ended before it hung, or without a reason")
	}
	standby.awaitLog("stepping")
}
