//go:build linux

package promises

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"ticketing.internal/cmd/internal/rig"
)

// record has a line "NAME: VALUE" for each fact about the release. After a release, write it anew:
//
//	TEST_BINARY=/path/to/the/release RECORD=1 go test ./cmd/internal/promises -run Surface
const record = "testdata/release/surface.txt"

// anyValue is the value of a JSON field that was null: the field exists, and its type is unknown.
const anyValue = "null"

// surface collects facts that a program can rely on.
type surface struct {
	mu    sync.Mutex
	facts map[string]string
}

func (s *surface) add(name string, value any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.facts[name]; !known || value != anyValue {
		s.facts[name] = fmt.Sprint(value)
	}
}

// addJSON adds the path and the type of each field in a decoded document.
func (s *surface) addJSON(path string, document any) {
	switch value := document.(type) {
	case nil:
		s.add(path, anyValue)
	case map[string]any:
		s.add(path, "object")
		for name, field := range value {
			s.addJSON(path+"."+name, field)
		}
	case []any:
		s.add(path, "array")
		for _, element := range value {
			s.addJSON(path+"[]", element)
		}
	default:
		s.add(path, fmt.Sprintf("%T", value))
	}
}

func TestSurfaceOfTheReleaseIsStillThere(t *testing.T) {
	t.Parallel()
	s := &surface{facts: map[string]string{}}
	t.Run("observe", func(t *testing.T) {
		for name, observe := range map[string]func(*testing.T, *surface){
			"help": observeHelp, "variables": observeServerVariables, "server": observeServer,
			"TLS": observeTLS, "cluster": observeCluster,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				observe(t, s)
			})
		}
	})
	if t.Failed() {
		return
	}
	if os.Getenv("RECORD") != "" {
		writeRecord(t, s)
	}
	text, err := os.ReadFile(record)
	if err != nil || len(text) == 0 {
		t.Fatalf("%s is empty or cannot be read: %v", record, err)
	}
	for line := range strings.Lines(string(text)) {
		name, want, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		got, found := s.facts[name]
		switch {
		case !found:
			t.Errorf("%s is gone", name)
		case got != want && got != anyValue && want != anyValue:
			t.Errorf("%s is %q; in the release it is %q", name, got, want)
		}
	}
}

// These fields appear only under overload, which no quick test can cause on every machine. So the source is asked.
func TestRareJSONFieldsAreStillThere(t *testing.T) {
	t.Parallel()
	for folder, fields := range map[string][]string{
		"server":              {"dropped", "count", "until"},
		"cmd/ticketing/bench": {"standstill_us", "unsent"},
	} {
		for _, field := range fields {
			grep := exec.Command("grep", "-rqE", "--include=*.go", "--exclude=*_test.go", `json:"`+field+`[",]`, folder)
			grep.Dir = rig.Root(t)
			if err := grep.Run(); err != nil {
				t.Errorf("%s has no JSON field %q: %v", folder, field, err)
			}
		}
	}
}

func writeRecord(t *testing.T, s *surface) {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(s.facts)) {
		fmt.Fprintf(&text, "%s: %s\n", name, s.facts[name])
	}
	if err := os.WriteFile(record, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
