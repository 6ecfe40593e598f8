//go:build unix

package commands

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestGenTokenPutsThePrefixesIntoTheSecret(t *testing.T) {
	t.Parallel()
	secret := rig.Run(t, nil, "gen-token", "--prefix", "a/,b", "--prefix", "c-").Expect(t, exitOK).Stdout
	if !regexp.MustCompile(`^tk-only:a/\+b\+c-@[\w-]{43}\n$`).MatchString(secret) {
		t.Errorf("gen-token prints %q", secret)
	}
	for _, wrong := range []string{"", "a/,", "a/*", "a b", "a+b", "a@b", "a#b", "é/"} {
		rig.Run(t, nil, "gen-token", "--prefix", wrong).Said(t, wrong, exitUsage, "is not a prefix")
	}
}

func TestCommandsNameThePrefixesOfTheirSecret(t *testing.T) {
	t.Parallel()
	const reason = "this client secret allows only keys that begin with billing/ or shared"
	const admin = "TICKETING_ADMIN_TOKEN=the admin secret of this test"
	secret := strings.TrimSpace(rig.Run(t, nil, "gen-token", "--prefix", "billing/,shared").Expect(t, exitOK).Stdout)
	s := startTestServer(t, "TICKETING_TOKEN="+rig.ClientSecret+","+secret, admin)
	environ := slices.Concat(s.ClientEnv, []string{"TICKETING_TOKEN=" + secret, admin})
	asTeam := func(line string) rig.Outcome { return rig.Run(t, environ, strings.Fields(line)...) }

	for _, command := range []string{"lock --wait 1h", "lead --wait forever", "once --round 1h --no-overlap"} {
		asTeam(command+" billing/job -- echo ran").Said(t, command, exitOK, "ran\n")
		outside := asTeam(command + " search/job -- echo ran")
		outside.Said(t, command, exitUsage, reason)
		if outside.Stdout != "" {
			t.Errorf("%s has run its command outside the prefixes: %q", command, outside.Stdout)
		}
	}

	s.acquire("billing/held", "--lease", "200s")
	s.acquire("search/held", "--lease", "200s")
	asTeam("release --force billing/held").Expect(t, exitOK)
	asTeam("release --force search/held").Said(t, "release", exitUsage, reason)
	s.Run("acquire", "--wait", "0s", "search/held").Expect(t, exitNotGranted)

	for _, command := range []string{"bench --duration 10m", "bench --held 10"} {
		asTeam(command).Said(t, command, exitNegative, reason, "use a secret without prefixes")
	}
}
