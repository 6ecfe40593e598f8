package commands

import (
	"regexp"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestKeysSaysThatAHoldersConnectionHasClosed(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	stand(t, s.ClientEnv).leads()
	for _, typed := range []string{"keys", "keys --json"} {
		got := s.Run(strings.Fields(typed)...).Expect(t, exitOK)
		if strings.Contains(got.Stdout, "closed") {
			t.Errorf("with a connected holder, %s ends with %+v", typed, got)
		}
	}

	s.acquire("left", "--lease", "240s")
	var table rig.Outcome
	rig.Eventually(t, "the row has the note", func() bool {
		table = s.Run("keys").Expect(t, exitOK)
		return regexp.MustCompile(`(?m)^"left" .* \(connection closed\) `).MatchString(table.Stdout)
	})
	if strings.Count(table.Stdout, "closed") != 1 {
		t.Errorf("the connected holder has the note too:\n%s", table.Stdout)
	}
	s.Run("keys", "--json", "--prefix", "left").Said(t, "JSON", exitOK, `"connection_closed": true`)
	s.Run("status").Said(t, "status", exitOK, "connection closed")
}
