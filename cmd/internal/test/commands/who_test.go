package commands

import (
	"slices"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestWhoAndTheMessagesNameTheHolder(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	as := func(name string) []string { return append(slices.Clone(s.ClientEnv), "TICKETING_NAME="+name) }
	stand(t, as("web-7")).leads()
	rig.Run(t, as("a\u202eb"), "acquire", "odd").Expect(t, exitOK)
	round := s.Run("once", "--round", "24h", "job", "--", "printenv", "TICKETING_LOCK_KEY").Expect(t, exitOK).Stdout

	for key, want := range map[string]string{
		"n": "held web-7", "odd": `held "a\u202eb"`, strings.TrimSpace(round): "held", "other": "free",
	} {
		if got := s.Run("who", key).Expect(t, exitOK).Stdout; got != want+"\n" {
			t.Errorf("who %s prints %q, want %q", key, got, want)
		}
	}
	s.Run("who", "a b").Expect(t, exitUsage)
	s.Run("lock", "--wait", "0s", "n", "--", "true").Said(t, "lock", exitNotGranted, "held by web-7, whose lease")
	s.Run("lead", "--wait", "0s", "n", "--", "true").Said(t, "lead", exitNotGranted, `web-7 leads "n"`)
	s.Run("once", "--round", "24h", "--no-overlap", "--verbose", "n", "--", "true").
		Said(t, "once", exitOK, "still running, and web-7 holds its lead")
}

func TestAStandbySaysForWhomItWaits(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes 10 s")
	}
	t.Parallel()
	s := startTestServer(t)
	stand(t, append(slices.Clone(s.ClientEnv), "TICKETING_NAME=web-7")).leads()
	standby := stand(t, s.ClientEnv)
	rig.Eventually(t, "the standby names the leader", func() bool {
		return strings.Contains(standby.Log.String(), `waiting for "n", which web-7 holds`)
	})
}
