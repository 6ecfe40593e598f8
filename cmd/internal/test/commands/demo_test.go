package commands

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestDemoPrintsWhatHowItWorksShows(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../../docs/internals/how-it-works.md")
	if err != nil {
		t.Fatal(err)
	}
	var scenes []string
	for _, m := range regexp.MustCompile("(?s)```text\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		scenes = append(scenes, m[1])
	}
	if got := rig.Run(t, nil, "demo").Expect(t, exitOK).Stdout; got != strings.Join(scenes, "\n") {
		t.Errorf("the blocks of docs/internals/how-it-works.md differ from the demo:\n%s", got)
	}
}
