package main

import (
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/rig"
)

func TestRoundKey(t *testing.T) {
	kathmandu := time.FixedZone("", 5*3600+45*60)
	for _, c := range []struct {
		started time.Time
		round   time.Duration
		want    string
	}{
		{time.Date(2026, 12, 25, 3, 0, 59, 999e6, time.UTC), time.Minute, "job@2026-12-25T03:00:00Z"},
		{time.Date(2026, 12, 25, 3, 1, 0, 0, time.UTC), time.Minute, "job@2026-12-25T03:01:00Z"},
		{time.Date(2026, 12, 25, 3, 14, 0, 0, kathmandu), 15 * time.Minute, "job@2026-12-24T21:15:00Z"},
		{time.Unix(7*86400+1, 0), 7 * 24 * time.Hour, "job@1970-01-08T00:00:00Z"},
		{time.Now(), 0, "job"},
	} {
		if got := roundKey("job", c.started, c.round); got != c.want {
			t.Errorf("%v in rounds of %v is %s, want %s", c.started, c.round, got, c.want)
		}
	}
}

func TestOnceTakesAKeyForEachRound(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	once := func(round, key string) rig.Outcome {
		return s.Run("once", "--round", round, "--window", "250s", key, "--", "sh", "-c", "echo $TICKETING_LOCK_KEY")
	}
	const century = "876000h"
	if got := once(century, "job").Stdout + once(century, "job").Stdout; got != "job@1970-01-01T00:00:00Z\n" {
		t.Errorf("two machines in one round print %q", got)
	}
	first := once("1s", strings.Repeat("k", 107)).Expect(t, exitOK).Stdout
	rig.Eventually(t, "the next round runs, within the window of the last", func() bool {
		next := once("1s", strings.Repeat("k", 107)).Expect(t, exitOK).Stdout
		if next == first || next != "" && !regexp.MustCompile(`^k+@20\S+Z\n$`).MatchString(next) {
			t.Fatalf("%q follows %q", next, first)
		}
		return next != ""
	})
	once("1s", strings.Repeat("k", 108)).Said(t, "a long key", exitUsage, "--round allows 107")
	for _, round := range []string{"0s", "-1m", "1500ms"} {
		once(round, "job").Said(t, round, exitUsage, "whole seconds")
	}
}

func TestOnceSkipsARoundWhileTheLastOneRuns(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	// Rounds of different lengths have different keys, without a wait between them.
	once := func(round string, command ...string) []string {
		return append([]string{"once", "--round", round, "--no-overlap", "--verbose", "--taken", "9", "job", "--"},
			command...)
	}
	last := s.Start(once("876000h", "sh", "-c", "echo began; exec sleep 1000")...)
	last.Line()
	s.Run(once("876000h", "true")...).Said(t, "the same round", 9, "held by somebody else")
	s.Run(once("438000h", "true")...).Said(t, "the next round", 9, "an earlier run of \"job\" is still running")
	last.Signal(syscall.SIGTERM)
	last.Await().Expect(t, 128+int(syscall.SIGTERM))
	s.Run(once("438000h", "true")...).Said(t, "a late machine of the skipped round", 9, "held by somebody else")

	s.acquire("job#lead.1", "--lease", "1s") // A dead candidate is no earlier run.
	s.Run(once("1s", "sh", "-c", "exit 7")...).Expect(t, 7)
}
