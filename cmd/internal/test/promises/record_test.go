//go:build unix

package promises

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The files in testdata/promised record all that programs could see of any release, with one fact in each line. A line
// such as "# 0.2.0" begins the facts that this release was the first to have. `.ci/api --record` adds the last release:
// it runs these tests on that release, with its number in RECORD.

// section is what one release has added to a record.
type section struct {
	release string
	facts   []string
}

// record has a section for each release, the oldest first.
type record []section

func recordPath(name string) string {
	return filepath.Join("testdata", "promised", name+".txt")
}

func readRecord(t *testing.T, name string) record {
	text, err := os.ReadFile(recordPath(name))
	if err != nil {
		t.Fatal(err)
	}
	return parseRecord(t, string(text))
}

func parseRecord(t *testing.T, text string) record {
	if !strings.HasPrefix(text, "# ") {
		t.Fatalf("a record must begin with a release, and not with %.40q", text)
	}
	var r record
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if release, found := strings.CutPrefix(line, "# "); found {
			r = append(r, section{release: release})
			continue
		}
		last := &r[len(r)-1]
		last.facts = append(last.facts, line)
	}
	return r
}

func (r record) String() string {
	var lines []string
	for _, s := range r {
		lines = append(lines, "# "+s.release)
		lines = append(lines, s.facts...)
	}
	return strings.Join(lines, "\n") + "\n"
}

// with returns the record with a section for the facts of a release that are new. If that release is already the last
// section, only the facts that it shares with these stay in it. So several runs leave out what a release shows only at
// times, such as a JSON field that is omitted while it is zero.
func (r record) with(release string, facts []string) record {
	if last := r[len(r)-1]; last.release == release {
		r = r[:len(r)-1]
		facts = slices.DeleteFunc(slices.Clone(facts), func(fact string) bool {
			return !slices.Contains(last.facts, fact)
		})
	}
	for _, earlier := range r {
		facts = without(facts, earlier.facts)
	}
	return slices.Concat(r, record{{release, facts}})
}

// without returns the facts that are not among the others.
func without(facts, others []string) []string {
	return slices.DeleteFunc(slices.Clone(facts), func(fact string) bool { return slices.Contains(others, fact) })
}

func addToRecord(t *testing.T, name, release string, facts []string) {
	text := readRecord(t, name).with(release, facts).String()
	if err := os.WriteFile(recordPath(name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestRecordingAddsOnlyWhatIsNewAndLosesNothing(t *testing.T) {
	t.Parallel()
	const earlier = "# 1.0.0\na\nb\n# 1.1.0\n# 1.2.0\nc\n"
	first := parseRecord(t, earlier).with("1.3.0", []string{"a", "c", "d", "e"})
	if got, want := first.String(), earlier+"# 1.3.0\nd\ne\n"; got != want {
		t.Errorf("the first run gives %q, want %q", got, want)
	}
	second := first.with("1.3.0", []string{"b", "e", "f"})
	if got, want := second.String(), earlier+"# 1.3.0\ne\n"; got != want {
		t.Errorf("the second run gives %q, want %q", got, want)
	}
}

func TestEveryReleaseIsRecorded(t *testing.T) {
	t.Parallel()
	releases := releasesSince(t, "0.1.0")
	names := []string{"surface"}
	for _, l := range languages() {
		names = append(names, l.name)
	}
	for _, name := range names {
		var recorded []string
		for _, s := range readRecord(t, name) {
			recorded = append(recorded, s.release)
		}
		if !slices.Equal(recorded, releases) {
			t.Errorf("%s has %s, and the releases are %s: run .ci/api --record", recordPath(name), recorded, releases)
		}
	}
}
