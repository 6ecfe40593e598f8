package main

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/rig"
)

func TestFormattedManualSaysWhatHelpSays(t *testing.T) {
	t.Parallel()
	mandoc := exec.Command("mandoc", "-Tutf8", "-Wwarning")
	if mandoc.Err != nil {
		t.Skip("needs mandoc")
	}
	const hard = ".SH a\n'b \\fB `c` \"d\" ~^\n.e"
	var warnings strings.Builder
	mandoc.Stdin, mandoc.Stderr = strings.NewReader(rig.Run(t, nil, "man").Expect(t, exitOK).Stdout+roff(hard)), &warnings
	out, _ := mandoc.Output() // a warning is an exit code too
	for line := range strings.Lines(warnings.String()) {
		if strings.Contains(line, "<stdin>") && !strings.Contains(line, "missing date") {
			t.Error(line)
		}
	}
	layout := regexp.MustCompile(`.\x08|\s|^Usage:`)
	page := layout.ReplaceAllString(string(out), "")
	wanted := []string{hard}
	for _, c := range commands() {
		var help strings.Builder
		c.describe(&help)
		wanted = append(wanted, help.String())
	}
	for _, text := range wanted {
		if !strings.Contains(page, layout.ReplaceAllString(text, "")) {
			t.Errorf("the manual does not say:\n%s", text)
		}
	}
}
