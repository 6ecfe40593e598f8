//go:build unix

package promises

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ticketing.internal/server/system"
)

// stateFields is an entry of fields.json, which says what is in each state directory. Its values were read from the
// files by the layouts that state-file.md points to, without the server's code.
type stateFields struct {
	State  string // as describeState returns it
	Roster string // as describeRoster returns it; empty if the file has no roster
}

func wantedFields(t *testing.T, folder string) (fields map[string]stateFields) {
	content, err := os.ReadFile(filepath.Join(folder, "fields.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(content, &fields); err != nil {
		t.Fatal(err)
	}
	return fields
}

// describeState returns every field that formats 1 and 2 have, as this build reads them.
func describeState(t *testing.T, dir string) string {
	file, err := system.OpenStateReadOnly(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	kept, last, err := file.Inspect()
	if err != nil {
		t.Fatal(err)
	}
	m := kept.Marker
	if m == nil {
		return fmt.Sprintf("boot %x horizon %d reserved %d longest %d clean %t",
			last.Boot[:], last.Horizon, last.Reserved, last.LongestMillis, last.Clean)
	}
	text := fmt.Sprintf("domain %x seat %d opened %t mark %d end %d at %s peers %s voter %x",
		m.Domain[:], m.Seat, m.Opened, m.TokenMark, m.CredentialEnd, m.PeerAddr, m.Peers, m.Voter[:])
	for _, member := range m.Incarnations {
		text += fmt.Sprintf(" %d=%x", member.NodeID, member.Incarnation[:])
	}
	return text
}

// describeRoster returns the fields that format 3 adds, as this build reads them. It fails for an earlier format.
func describeRoster(dir string) (string, error) {
	file, err := system.OpenStateReadOnly(dir)
	if err != nil {
		return "", err
	}
	defer file.Close()
	kept, _, err := file.Inspect()
	if err != nil {
		return "", err
	}
	m := kept.Marker
	if m == nil || m.Roster.IsZero() {
		return "", fmt.Errorf("%s has no roster", dir)
	}
	text := fmt.Sprintf("home %x generation %d changing %d leases %d %d earlier %x successor %q age %d", m.Home,
		m.Roster.Generation, m.Changing, m.MaxLeaseMillis, m.LongestLeaseMillis, m.Earlier, m.Successor, m.AbsentMillis)
	for _, seat := range m.Roster.Seats {
		text += fmt.Sprintf(" %x=%s", seat.Home, seat.PeerAddr)
	}
	if m.Roster.Marked {
		text += " marked"
	}
	return text, nil
}

// expectReadWhole compares what this build reads from the state directories in a folder with its fields.json.
func expectReadWhole(t *testing.T, folder string) {
	for fixture, want := range wantedFields(t, folder) {
		dir := copyOfDirectory(t, filepath.Join(folder, fixture))
		if got := describeState(t, dir); got != want.State {
			t.Errorf("%s is read as\n%s, want\n%s", fixture, got, want.State)
		}
		if got, err := describeRoster(dir); got != want.Roster {
			t.Errorf("%s: the roster is read as\n%s (%v), want\n%s", fixture, got, err, want.Roster)
		}
	}
}

// expectFixturesOf checks that a release has its four fixtures, with the values on which the other tests rely.
func expectFixturesOf(t *testing.T, folder, release string) {
	fields := wantedFields(t, folder)
	for pattern, want := range map[string]string{
		"format-2/%s-single-stopped": fmt.Sprintf("reserved %d longest 0 clean true", fixtureReserved),
		"format-2/%s-single-killed":  "longest 200000 clean false",
		"format-4/%s-lost/seat-2":    fmt.Sprintf("opened true mark %d", fixtureMark),
		"format-4/%s-successor":      fmt.Sprintf("opened true mark %d", successorMark),
	} {
		fixture := fmt.Sprintf(pattern, release)
		if got, found := fields[fixture]; !found {
			t.Errorf("fields.json lacks %s: run cmd/internal/test/promises/write_state.py", fixture)
		} else if !strings.Contains(got.State, want) {
			t.Errorf("%s has %q, want %q in it", fixture, got.State, want)
		}
	}
}

func TestStateDirectoriesAreReadWhole(t *testing.T) {
	t.Parallel()
	expectReadWhole(t, fixtures)
	for _, release := range releasesSince(t, "0.4.0") {
		expectFixturesOf(t, fixtures, release)
	}
}
