//go:build unix

package commands

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/rig"
)

func TestStatusNamesTheProgramThatHasFilledTheServer(t *testing.T) {
	t.Parallel()
	s := startTestServer(t, "TICKETING_MAX_CONNECTIONS=6", "TICKETING_TOKEN=an-unused-client-secret,"+rig.ClientSecret)
	config, err := client.FromEnviron(slices.Concat(s.ClientEnv, []string{"TICKETING_NAME=leaky[7]"}))
	succeeds(t, err)
	for _, key := range []string{"a", "b", "c"} { // Each client makes two connections to a single server.
		broker, err := client.New(config)
		succeeds(t, err)
		t.Cleanup(func() { broker.Close() })
		_, err = broker.Acquire(t.Context(), key, time.Minute, time.Minute)
		succeeds(t, err)
	}
	var said string
	rig.Eventually(t, "the server to be full", func() bool {
		said = s.Run("status").Expect(t, exitOK).Stdout
		return regexp.MustCompile(`\nleaky +127\S+ +6\n`).MatchString(said)
	})
	for _, want := range []string{
		`MOST CONNECTIONS .*\nleaky +127\S+ +6\n`,
		`MOST HELD KEYS .*\nleaky +127\S+ +3\n`,
		`SECRET .*\n1 +0 +\S+Z +none .*\n2 +6 +\S+Z +\S+Z +127\S+ +leaky\[7]\n`,
	} {
		if !regexp.MustCompile(want).MatchString(said) {
			t.Errorf("no %q in\n%s", want, said)
		}
	}
}
