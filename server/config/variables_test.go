package config

import (
	"cmp"
	"fmt"
	"regexp"
	"testing"

	"ticketing.internal/auth"
	"ticketing.internal/server/internal/reference"
)

// Names, defaults and ranges come from the code. What each variable means is written on the page.
func TestVariablesAreDocumented(t *testing.T) {
	find := func(pattern, text string) string {
		if m := regexp.MustCompile(pattern).FindStringSubmatch(text); m != nil {
			return m[1]
		}
		return ""
	}
	const head = "| variable | default | values | meaning |\n|---|---|---|---|\n"
	rows := ""
	for _, v := range new(Config).variables() {
		values := "a path"
		if _, secret := v.value.(secretValue); secret {
			values = "a secret"
		} else if _, err := v.value.read(v.name, auth.Environment{v.name: "?"}, nil); err != nil {
			values = find(`: use (?:a \w+ from )?(one of .*|[^,]*)`, err.Error())
		}
		meaning := reference.Meaning(t, head, v.name)
		rows += fmt.Sprintf("| %s | %s | %s | %s |\n", v.name, cmp.Or(v.usual, "-"), values, meaning)
	}
	reference.CheckTable(t, head, rows)
}
