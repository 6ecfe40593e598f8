//go:build linux

package promises

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// Each release has a folder in testdata/release, with records of what programs could see of it. A record has one fact
// in each line. `.ci/api --record NUMBER` writes them: it runs these tests on the release, with its number in RECORD.

// releases returns the numbers in the table of docs/operation/upgrades.md.
func releases(t *testing.T) []string {
	numbers := strings.Fields(mustShell(t, rig.Root(t), "deploy/package/version releases"))
	if len(numbers) == 0 {
		t.Fatal("docs/operation/upgrades.md has no table of releases")
	}
	return numbers
}

func readRecord(t *testing.T, release, name string) []string {
	text, err := os.ReadFile(filepath.Join("testdata", "release", release, name))
	if err != nil || len(text) == 0 {
		t.Fatalf("%s of %s is empty or cannot be read (%v): run .ci/api --record %[2]s", name, release, err)
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

// writeRecord writes a new record. If the record exists, only the facts that it shares with these stay in it. So
// several runs leave out what a release shows only at times, such as a JSON field that is omitted while it is zero.
func writeRecord(t *testing.T, release, name string, facts []string) {
	path := filepath.Join("testdata", "release", release, name)
	if _, err := os.Stat(path); err == nil {
		earlier := readRecord(t, release, name)
		facts = slices.DeleteFunc(facts, func(fact string) bool { return !slices.Contains(earlier, fact) })
	}
	if err := os.WriteFile(path, []byte(strings.Join(facts, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}
