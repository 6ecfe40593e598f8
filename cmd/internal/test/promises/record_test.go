//go:build unix

package promises

import (
	"os"
	"strings"
	"testing"
)

// recordPath has what programs could see of the last release. Its first line names that release, as in "# 1.2.0", and
// each other line is a fact. `.ci/api --record` writes it, by running these tests with the release in RECORD.
const recordPath = "testdata/promised/surface.txt"

func readRecord(t *testing.T) (release string, facts []string) {
	text, err := os.ReadFile(recordPath)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	return strings.TrimPrefix(lines[0], "# "), lines[1:]
}

func TestTheLastReleaseIsRecorded(t *testing.T) {
	t.Parallel()
	recorded, _ := readRecord(t)
	if later := releasesSince(t, recorded)[1:]; len(later) > 0 {
		t.Errorf("%s has %s, but %s is released: run .ci/api --record", recordPath, recorded, later)
	}
}
