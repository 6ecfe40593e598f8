//go:build linux && clusters

package repository

import (
	"bufio"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
)

// recipe returns the block of the recipes that matches.
func recipe(t *testing.T, matches func(block) bool) string {
	t.Helper()
	blocks := blocksOf(readPage(t, "docs/guides/recipes.md"))
	index := slices.IndexFunc(blocks, matches)
	if index < 0 {
		t.Fatal("the recipes lack a block of the standby in Go")
	}
	return blocks[index].text
}

// buildWorker compiles the guide's service with the recipe's worker, a lease of 9 s, and the source of a step. The
// limit of the watchdog is a Go expression.
func buildWorker(t *testing.T, step, limit string) string {
	t.Helper()
	return buildService(t,
		[2]string{"func work(", recipe(t, isWorker) + step + "\nfunc replaced("},
		[2]string{"5 * time.Minute", limit},
		[2]string{"client.Forever, 30*time.Second", "client.Forever, 9*time.Second"})
}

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
	program := buildWorker(t, hangingStep, "3 * time.Second")
	server := startSharedServer(t)
	leader := startService(t, program, server)
	leader.awaitLog("stepping")
	standby := startService(t, program, server)

	leader.Await().Expect(t, 1)
	if log := leader.Log.String(); !strings.Contains(log, "hanging") || !strings.Contains(log, "no progress") {
		t.Error("the worker has ended before it hung, or without a reason")
	}
	standby.awaitLog("stepping")
}

// loggingStep fills a pipe within a second.
const loggingStep = `
func step(ctx context.Context, leader *client.Leadership) error {
	slog.Info("stepping", "filler", make([]byte, 1024))
	time.Sleep(10 * time.Millisecond)
	return nil
}
`

func TestAWorkerThatHangsInItsLogIsReplacedByItsStandby(t *testing.T) {
	t.Parallel()
	program := buildWorker(t, loggingStep, "3 * time.Second")
	server := startSharedServer(t)
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	leader := rig.CommandOf(t, program, append(slices.Clone(server.ClientEnv), "HTTP_ADDR=127.0.0.1:0"))
	leader.Stderr = writer
	if err := leader.Start(); err != nil {
		t.Fatal(err)
	}
	defer leader.Wait()
	defer leader.Process.Kill()
	writer.Close()

	// The pipe stays open, but nobody reads it after the first step.
	for lines := bufio.NewScanner(reader); !strings.Contains(lines.Text(), "stepping"); {
		if !lines.Scan() {
			t.Fatal("the worker has ended before its first step")
		}
	}
	startService(t, program, server).awaitLog("stepping")
}

// drainingStep fetches items for 100 s. Its handle ignores the context, and logs when each item begins and ends.
const drainingStep = `
type Item struct{}

func step(ctx context.Context, leader *client.Leadership) error {
	return drain(leader, make([]Item, 500), handle)
}

func handle(context.Context, Item) error {
	slog.Info("item", "at", time.Now().UnixNano())
	time.Sleep(200 * time.Millisecond)
	slog.Info("item", "at", time.Now().UnixNano())
	return nil
}
`

func TestAWorkerThatIsCutOffWhileItDrainsStopsBeforeItsStandbyBegins(t *testing.T) {
	t.Parallel()
	_, drain, _ := strings.Cut(readPage(t, "client/examples/example_drain_test.go"), "\n)\n") // after the imports
	program := buildWorker(t, drain+drainingStep, "time.Hour")
	server := startSharedServer(t)
	var cutOff atomic.Bool
	network := func(dst, src net.Conn) {
		buffer := make([]byte, 4096)
		for {
			size, err := src.Read(buffer)
			if err != nil {
				return
			}
			if !cutOff.Load() {
				dst.Write(buffer[:size])
			}
		}
	}
	leader := startService(t, program, server, through(t, server, network, network))
	leader.awaitLog("item")
	standby := startService(t, program, server)

	leader.Signal(syscall.SIGTERM)
	signalled := time.Now()
	rig.Eventually(t, "the worker to drain for longer than its lease", func() bool {
		return slices.MaxFunc(itemTimes(leader), time.Time.Compare).Sub(signalled) > 10*time.Second
	})
	cutOff.Store(true)
	rig.Eventually(t, "the standby to handle some items", func() bool { return len(itemTimes(standby)) > 10 })
	last := slices.MaxFunc(itemTimes(leader), time.Time.Compare)
	if overlap := last.Sub(itemTimes(standby)[0]); overlap > 0 {
		t.Fatalf("the worker has drained beside its successor for %v", overlap)
	}
	leader.Await().Expect(t, 0)
}

// itemTimes returns the moments that drainingStep has logged so far.
func itemTimes(s *service) (times []time.Time) {
	for _, match := range regexp.MustCompile(`item at=(\d+)\n`).FindAllStringSubmatch(s.Log.String(), -1) {
		nanos, _ := strconv.ParseInt(match[1], 10, 64)
		times = append(times, time.Unix(0, nanos))
	}
	return times
}
