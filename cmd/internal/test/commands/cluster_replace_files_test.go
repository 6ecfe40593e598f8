//go:build linux && clusters

package commands

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/foldertest"
	"ticketing.internal/cmd/internal/test/rig"
)

const (
	waitWhenEmpty = "TICKETING_WHEN_EMPTY=wait"
	byMajority    = rig.RefoundMajority
)

// initHosts runs `cluster init FOLDER ARGS...`, and returns the folder.
func initHosts(t *testing.T, environ []string, args ...string) (string, rig.Outcome) {
	dir := filepath.Join(t.TempDir(), "my cluster")
	return dir, rig.Run(t, environ, append([]string{"cluster", "init", dir}, args...)...)
}

func TestLaterFilesKeepRefoundingByAMajority(t *testing.T) {
	t.Parallel()
	peers := []string{freePeerAddr(t), freePeerAddr(t), freePeerAddr(t)}
	dir, said := initHosts(t, []string{"TICKETING_ALLOW_VOLATILE_STATE_DIR=yes", rig.ElectionTimeout}, peers...)
	said.Expect(t, exitOK)
	rig.Run(t, nil, "cluster", "renew", dir).Expect(t, exitOK)
	for _, seat := range []string{"seat-1", "seat-2", "seat-3"} {
		foldertest.ExpectSettings(t, filepath.Join(dir, seat, seatVariables), waitWhenEmpty, byMajority)
		rig.Start(t, foldertest.VariablesOf(t, filepath.Join(dir, seat, seatVariables)), "server")
	}
	operator := foldertest.OperatorOf(t, dir)
	rig.Run(t, operator, "cluster", "bootstrap", "--no-pause").Expect(t, exitOK)
	rig.Run(t, operator, "lock", "--wait", "1m", "job", "--", "true").Expect(t, exitOK)

	out := filepath.Join(t.TempDir(), "new")
	replace := []string{"cluster", "replace", "--seat", "2", "--peer-addr", freePeerAddr(t), "--out", out}
	rig.Eventually(t, "the replacement to be prepared", func() bool {
		return rig.Run(t, operator, replace...).Code == exitOK
	})
	foldertest.ExpectSettings(t, filepath.Join(out, seatVariables), waitWhenEmpty, byMajority)

	next, said := initFolder(t, operator, "--after-loss", "--tls")
	said.Expect(t, exitOK)
	foldertest.ExpectSettings(t, filepath.Join(next, "seat-1", seatVariables), waitWhenEmpty, byMajority)
}

func TestTheReplacementOfAWaitingNodeWaitsToo(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "cluster")
	peers := []string{freePeerAddr(t), freePeerAddr(t), freePeerAddr(t)}
	environ := []string{waitWhenEmpty, "TICKETING_ALLOW_VOLATILE_STATE_DIR=yes", rig.ElectionTimeout}
	rig.Run(t, environ, foldertest.InitArguments(dir, peers...)...).Expect(t, 0)
	for _, seat := range []string{"seat-1", "seat-2", "seat-3"} {
		rig.Start(t, foldertest.VariablesOf(t, filepath.Join(dir, seat, seatVariables)), "server")
	}
	operator := foldertest.OperatorOf(t, dir)
	rig.Run(t, operator, "cluster", "bootstrap", "--no-pause").Expect(t, 0)

	unordered := strings.Join([]string{peers[2], peers[1], peers[0]}, ",")
	moved, out := freePeerAddr(t), filepath.Join(t.TempDir(), "new")
	replace := []string{"cluster", "replace", "--peer", unordered, "--peer-addr", moved, "--out", out, "--seat"}

	list := "TICKETING_PEERS=" + strings.Join([]string{peers[0], moved, peers[2]}, ",")
	var said rig.Outcome
	rig.Eventually(t, "the replacement to be prepared", func() bool {
		said = rig.Run(t, operator, append(replace, "2")...)
		return said.Code == 0
	})
	said.Said(t, "a move", 0, list)
	written := foldertest.VariablesOf(t, filepath.Join(out, seatVariables))
	for _, want := range []string{waitWhenEmpty, "TICKETING_SEAT=2", list} {
		if !slices.Contains(written, want) {
			t.Errorf("the new node lacks %s", want)
		}
	}
}
