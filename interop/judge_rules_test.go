package interop

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	numberedRule = regexp.MustCompile(`(?m)^\d+\. .*\n(?:(?: .*)?\n)*`)
	listOfCases  = regexp.MustCompile("Cases?: (?:`[^`]+`,?\\s*)+")
	quotedName   = regexp.MustCompile("`([^`]+)`")
)

func readReference(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "docs", "internals", page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// checkNames checks that a rule names at least one case, and only cases that exist.
func checkNames(t *testing.T, rule, names string) {
	t.Helper()
	known := slices.Concat(
		trialCases(), namedCases, longCases(), leadCases(), featureCases([]string{"leave", "limit"}),
	)
	rule, _, _ = strings.Cut(rule, "\n")
	found := quotedName.FindAllStringSubmatch(names, -1)
	if len(found) == 0 {
		t.Errorf("this rule names no case that tests it: %s", rule)
	}
	for _, name := range found {
		if !slices.ContainsFunc(known, func(c trialCase) bool { return c.name == name[1] }) {
			t.Errorf("the case %q does not exist, and this rule names it: %s", name[1], rule)
		}
	}
}

// Each numbered rule of "What a client must do" has a list of cases, and each row of its tables a last cell with them.
func TestEveryRuleNamesItsCase(t *testing.T) {
	_, section, _ := strings.Cut(readReference(t, "protocol.md"), "\n### What a client must do\n")
	section, _, _ = strings.Cut(section, "\n### ")
	rules := numberedRule.FindAllString(section, -1)
	for _, rule := range rules {
		checkNames(t, rule, listOfCases.FindString(rule))
	}
	rows := 0
	for paragraph := range strings.SplitSeq(section, "\n\n") {
		if !strings.HasPrefix(paragraph, "|") {
			continue
		}
		for _, row := range strings.Split(strings.TrimSpace(paragraph), "\n")[2:] {
			cells := strings.Split(strings.Trim(row, "|"), "|")
			checkNames(t, row, cells[len(cells)-1])
			rows++
		}
	}
	if len(rules) == 0 || rows == 0 {
		t.Errorf("the section has %d rules and %d rows; has its heading or its layout changed?", len(rules), rows)
	}
}

func TestEveryRuleOfALeadNamesItsCases(t *testing.T) {
	_, section, _ := strings.Cut(readReference(t, "protocol-lead.md"), "\n## What a client must do\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rules := numberedRule.FindAllString(section, -1)
	for _, rule := range rules {
		checkNames(t, rule, listOfCases.FindString(rule))
	}
	if len(rules) == 0 {
		t.Error("the section has no rules; has its heading or its layout changed?")
	}
}
