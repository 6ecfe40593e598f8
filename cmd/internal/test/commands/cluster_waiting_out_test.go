//go:build linux

package commands

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// What --out writes with TICKETING_WHEN_EMPTY=wait. TestChaosTheCommandsOfTheClusterPage starts nodes from such files.

const waitWhenEmpty = "TICKETING_WHEN_EMPTY=wait"

func TestFoldersHaveACredentialUnlessTheNodesWaitForABootstrap(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		variable, flags   string
		waits, credential bool
	}{
		{waitWhenEmpty, "--tls", true, false},
		{"TICKETING_WHEN_EMPTY=Wait", "", true, false},
		{waitWhenEmpty, "--after-loss --max-lease 60s --token-floor 7 --valid 1m", true, true},
		{"TICKETING_WHEN_EMPTY=exit", "", false, true},
		{"TICKETING_WHEN_EMPTY=", "", false, true},
	} {
		dir, said := initFolder(t, []string{c.variable}, strings.Fields(c.flags)...)
		said.Expect(t, 0)
		for _, file := range []string{"seat-1/" + seatVariables, "seat-3/" + seatVariables, "operator/operator.env"} {
			text := loadSetting(t, filepath.Join(dir, file))
			credential := c.credential && strings.HasPrefix(file, "seat")
			if strings.Contains(text, "WHEN_EMPTY") != c.waits || strings.Contains(text, "BOOTSTRAP") != credential {
				t.Errorf("%+v: %s is\n%s", c, file, text)
			}
		}
		if strings.Contains(said.Stdout, "ticketing cluster bootstrap") == c.credential ||
			strings.Contains(said.Stdout, "Start all nodes before") != c.credential {
			t.Errorf("%+v: the next steps are\n%s", c, said.Stdout)
		}
		_, said = initFolder(t, []string{c.variable}, strings.Fields(c.flags+" --json")...)
		if strings.Contains(said.Expect(t, 0).Stdout, `"expires"`) != c.credential {
			t.Errorf("%+v: the JSON is %s", c, said.Stdout)
		}
	}
}

func TestFoldersOfWaitingNodesRefuseWhatWouldHaveNoEffect(t *testing.T) {
	t.Parallel()
	for flag, advice := range map[string]string{
		"--max-lease=250s": "Give --max-lease to `ticketing cluster bootstrap`",
		"--token-floor=7":  "Give --token-floor to `ticketing cluster bootstrap`",
		"--valid=1h":       "no deadline",
	} {
		dir, said := initFolder(t, []string{waitWhenEmpty}, flag)
		said.Said(t, flag, 64, advice)
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s: the folder was written", flag)
		}
	}
	_, said := initFolder(t, []string{"TICKETING_WHEN_EMPTY=yes"})
	said.Said(t, "a bad value", 78, "use wait or exit")
}

func TestTheReplacementOfAWaitingNodeWaitsToo(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "cluster")
	peers := []string{freePeerAddr(t), freePeerAddr(t), freePeerAddr(t)}
	environ := []string{waitWhenEmpty, "TICKETING_ALLOW_VOLATILE_STATE_DIR=yes"}
	rig.Run(t, environ, initArguments(dir, peers...)...).Expect(t, 0)
	for _, seat := range []string{"seat-1", "seat-2", "seat-3"} {
		rig.Start(t, variablesOf(t, filepath.Join(dir, seat, seatVariables)), "server")
	}
	operator := operatorOf(t, dir)
	rig.Run(t, operator, "cluster", "bootstrap", "--no-pause").Expect(t, 0)

	unordered := strings.Join([]string{peers[2], peers[1], peers[0]}, ",")
	moved, out := freePeerAddr(t), filepath.Join(t.TempDir(), "new")
	replace := []string{"cluster", "replace", "--peer", unordered, "--peer-addr", moved, "--out", out, "--seat"}
	rig.Run(t, operator, append(replace, "4")...).Said(t, "seat 4 of 3", 64, "the seats 1 to 3")
	partial := append(slices.DeleteFunc(slices.Clone(operator), func(variable string) bool {
		return strings.HasPrefix(variable, "TICKETING_PEERS=")
	}), "TICKETING_PEERS="+peers[0])
	rig.Run(t, partial, append(replace, "2")...).Said(t, "one address", 78, "all 3 or 5 seats")

	list := "TICKETING_PEERS=" + strings.Join([]string{peers[0], moved, peers[2]}, ",")
	var said rig.Outcome
	rig.Eventually(t, "the replacement to be prepared", func() bool {
		said = rig.Run(t, operator, append(replace, "2")...)
		return said.Code == 0
	})
	said.Said(t, "a move", 0, list+" on every node")
	written := variablesOf(t, filepath.Join(out, seatVariables))
	for _, want := range []string{waitWhenEmpty, "TICKETING_SEAT=2", list} {
		if !slices.Contains(written, want) {
			t.Errorf("the new node lacks %s", want)
		}
	}
}
