package commands

import (
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestACommandThatWaitsForItsOwnKeySaysSo(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	const own = "this client holds the key itself, and locks are not reentrant"
	nested := func(outer, inner, key string) []string {
		// The secret does not reach CMD, so the inner command gets it anew.
		args := append([]string{outer, "k", "--", "env"}, s.ClientEnv...)
		return append(args, rig.Binary(t), inner, "--wait", "0s", key, "--", "true")
	}
	for _, command := range []string{"lock", "lead"} {
		s.Run(nested(command, command, "k")...).Said(t, command, exitNotGranted, own)
	}
	s.Run("acquire", "--lease", "250s", "k").Expect(t, exitOK)
	if got := s.Run(nested("lead", "lock", "k")...).Expect(t, exitNotGranted); strings.Contains(got.Stderr, own) {
		t.Errorf("a lock under the lead of its name says %q", got.Stderr)
	}
}
