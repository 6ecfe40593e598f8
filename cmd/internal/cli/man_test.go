//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestFormattedManualSaysWhatHelpSays(t *testing.T) {
	t.Parallel()
	mandoc := rig.CommandOf(t, "mandoc", nil, "-Tutf8", "-Wwarning")
	if mandoc.Err != nil {
		t.Skip("needs mandoc")
	}
	const hard = ".SH a\n'b \\fB `c` \"d\" ~^\n.e"
	var warnings strings.Builder
	mandoc.Stdin, mandoc.Stderr = strings.NewReader(rig.Run(t, nil, "man").Expect(t, ExitOK).Stdout+roff(hard)), &warnings
	out, _ := mandoc.Output() // a warning is an exit code too
	for line := range strings.Lines(warnings.String()) {
		if strings.Contains(line, "<stdin>") && !strings.Contains(line, "missing date") {
			t.Error(line)
		}
	}
	layout := regexp.MustCompile(`.\x08|\s|^Usage:`)
	page := layout.ReplaceAllString(string(out), "")
	wanted := []string{hard}
	listed := regexp.MustCompile(`(?m)^  (\S+(?: \S+)?)  `)
	for _, m := range listed.FindAllStringSubmatch(rig.Run(t, nil, "help").Expect(t, ExitOK).Stdout, -1) {
		wanted = append(wanted, rig.Run(t, nil, "help", m[1]).Expect(t, ExitOK).Stdout)
	}
	if len(wanted) == 1 {
		t.Fatal("ticketing help lists no command")
	}
	for _, text := range wanted {
		if !strings.Contains(page, layout.ReplaceAllString(text, "")) {
			t.Errorf("the manual does not say:\n%s", text)
		}
	}
}
