package main

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"ticketing.internal/internal/reference"
)

func TestCommandsAreDocumented(t *testing.T) {
	rows := ""
	for _, c := range commands() {
		flags := ""
		c.Flags.VisitAll(func(f *flag.Flag) {
			if !strings.Contains(c.Args, "--"+f.Name) {
				flags += " `--" + f.Name + "`"
			}
		})
		usage := strings.TrimSpace("ticketing " + c.Name + " " + c.Args)
		rows += fmt.Sprintf("| `%s` | %s |%s |\n", strings.ReplaceAll(usage, "|", `\|`), c.Summary, flags)
	}
	reference.CheckTable(t, "| command | does | more flags |\n|---|---|---|\n", rows)
}
