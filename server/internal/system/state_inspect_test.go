package system

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/server/config"
	"ticketing.internal/server/internal/node/cluster"
	"ticketing.internal/server/internal/node/restart"
)

func TestInspect(t *testing.T) {
	whole := fileOf(restart.EncodeMarker(exampleMarker()))
	later := slices.Clone(whole)
	later[9] = 9
	for name, test := range map[string]struct {
		content []byte
		want    cluster.Kept
		refused string
	}{
		"nothing":             {nil, cluster.Kept{}, ""},
		"a marker":            {whole, cluster.Kept{Marker: exampleMarker()}, ""},
		"a standalone record": {fileOf(restart.EncodeRecord(exampleState())), cluster.Kept{Alone: true}, ""},
		"an empty file":       {[]byte{}, cluster.Kept{}, "torn or damaged: 0 bytes; what it said is lost"},
		"a torn marker":       {whole[:80], cluster.Kept{}, "start the node empty"},
		"a foreign file":      {[]byte("some other file of 31 characters"), cluster.Kept{}, "not one of this program"},
		"a later version":     {later, cluster.Kept{}, "start the version that wrote it"},
	} {
		dir := t.TempDir()
		if test.content != nil {
			if err := os.WriteFile(filepath.Join(dir, StateName), test.content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		// What a crash in the middle of a write leaves behind counts for nothing.
		if err := os.WriteFile(filepath.Join(dir, StateName+".new"), whole[:20], 0o600); err != nil {
			t.Fatal(err)
		}
		kept, _, err := openTestState(t, dir).Inspect()
		if test.refused != "" {
			if config.ExitCode(err) != config.ExitConfig || !strings.Contains(err.Error(), test.refused) || !strings.Contains(err.Error(), dir) {
				t.Errorf("%s: exit code %d, %v", name, config.ExitCode(err), err)
			}
			continue
		}
		same := kept.Alone == test.want.Alone && (kept.Marker == nil) == (test.want.Marker == nil)
		if err != nil || !same || kept.Marker != nil && !reflect.DeepEqual(kept.Marker, test.want.Marker) {
			t.Errorf("%s: %+v, %v", name, kept, err)
		}
	}
}
