package interop

import (
	"fmt"
	"math/big"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tablePath is the table of the shared suite. Its first lines describe its format.
const tablePath = "../client/testdata/scenarios.txt"

var (
	transports = []string{"native", "pipe", "memory"}
	// drivers are the languages, and the second way in which the driver of Python calls its client.
	drivers = []string{"go", "python", "python-threads", "javascript", "ruby", "c", "java", "rust", "csharp"}

	scenarioName = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	exceptLine   = regexp.MustCompile(`^except ([a-z -]+?)(?: on ([a-z ]+))?: (.+)$`)
)

type scenario struct {
	name       string
	transports []string
	exceptions []exception
	isLong     bool
	steps      []step
}

// exception says why some drivers cannot play a scenario on some transports.
type exception struct {
	drivers, transports []string
	reason              string
}

// step is a line of a scenario.
type step struct {
	line  int
	words []string
}

// excuse returns the reason for which a driver does not play the scenario, or "" if it does.
func (s *scenario) excuse(driver, transport string) string {
	language, _, _ := strings.Cut(driver, "-")
	for _, e := range s.exceptions {
		isNamed := slices.Contains(e.drivers, driver) || slices.Contains(e.drivers, language)
		if isNamed && (len(e.transports) == 0 || slices.Contains(e.transports, transport)) {
			return e.reason
		}
	}
	return ""
}

func readTable(t *testing.T) []*scenario {
	t.Helper()
	text, err := os.ReadFile(tablePath)
	if err != nil {
		t.Fatal(err)
	}
	table, err := parseTable(string(text))
	if err != nil {
		t.Fatalf("%s: %v", tablePath, err)
	}
	return table
}

func parseTable(text string) (table []*scenario, err error) {
	head := &scenario{} // head has what stands before the first scenario, and holds for all.
	current := head
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || strings.HasPrefix(line, "#"):
		case words[0] == "=":
			name := strings.TrimPrefix(line, "= ")
			isTaken := slices.ContainsFunc(table, func(s *scenario) bool { return s.name == name })
			if isTaken || !scenarioName.MatchString(name) {
				return nil, fmt.Errorf("line %d: want a new name of lower-case words with hyphens", i+1)
			}
			current = &scenario{name: name, transports: transports, exceptions: slices.Clone(head.exceptions)}
			table = append(table, current)
		case words[0] == "except":
			m := exceptLine.FindStringSubmatch(line)
			if m == nil || !allIn(strings.Fields(m[1]), drivers) || !allIn(strings.Fields(m[2]), transports) {
				return nil, fmt.Errorf("line %d: want except DRIVER... [on TRANSPORT...]: REASON", i+1)
			}
			current.exceptions = append(current.exceptions, exception{strings.Fields(m[1]), strings.Fields(m[2]), m[3]})
		case current != head && words[0] == "on" && len(words) > 1 && allIn(words[1:], transports):
			current.transports = words[1:]
		case current != head && line == "long":
			current.isLong = true
		case current != head && actions[words[0]] != nil:
			current.steps = append(current.steps, step{i + 1, words})
		default:
			return nil, fmt.Errorf("line %d: %q is no step of a scenario", i+1, line)
		}
	}
	return table, nil
}

func allIn(words, allowed []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !slices.Contains(allowed, word) })
}

// matches reports whether a line begins as the pattern says.
func matches(pattern, line []string) bool {
	for i, want := range pattern {
		if want == "~" || want == "!~" {
			rest := strings.Join(line[i:], " ")
			return regexp.MustCompile(strings.Join(pattern[i+1:], " ")).MatchString(rest) == (want == "~")
		}
		fits := func(choice string) bool { return matchesWord(choice, line[i]) }
		if i >= len(line) || !slices.ContainsFunc(strings.Split(want, "|"), fits) {
			return false
		}
	}
	return true
}

func matchesWord(want, got string) bool {
	if want == got || want == "*" {
		return true
	}
	if strings.HasPrefix(want, "+") != strings.HasPrefix(got, "+") { // The sign marks a default lease.
		return false
	}
	least, most, isRange := strings.Cut(want, "..")
	if !isRange {
		most = least
	}
	if strings.HasPrefix(strings.ToLower(got), "inf") {
		return most == ""
	}
	return isAtMost(least, got) && (most == "" || isAtMost(got, most))
}

// isAtMost compares two numbers exactly, because a float cannot hold every fencing token.
func isAtMost(a, b string) bool {
	x, isNumber := new(big.Rat).SetString(a)
	y, isNumberToo := new(big.Rat).SetString(b)
	return isNumber && isNumberToo && x.Cmp(y) <= 0
}

func TestTableIsWellFormed(t *testing.T) {
	for _, s := range readTable(t) {
		if len(s.steps) == 0 {
			t.Errorf("the scenario %s has no step", s.name)
		}
	}
	for _, wrong := range []string{
		"> release 1", "= a\n= a", "= Two Words", "= a\nrelease 1", "= a\non tcp",
		"= a\nexcept c", "= a\nexcept d: why",
	} {
		if _, err := parseTable(wrong); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}

func TestPatterns(t *testing.T) {
	for _, test := range []struct {
		pattern, line string
		want          bool
	}{
		{"granted", "granted 7 29.5", true},
		{"granted * 29..30", "granted 7 29.5", true},
		{"granted * 29..30", "granted 7 30.001", false},
		{"granted * *", "granted 7", false},
		{"granted 18446744073709551614", "granted 18446744073709551615", false},
		{"busy|unknown", "unknown 2", true},
		{"busy|unknown", "timeout 2", false},
		{"+60 5", "+60.000 5.0", true},
		{"+60", "60", false},
		{"time 0..30", "time Infinity", false},
		{"time 1000..", "time inf", true},
		{"busy ~ too old", "busy the binary is too old", true},
		{"busy ~ too old", "busy", false},
		{"busy !~ too old", "busy the binary is too old", false},
		{"busy !~ too old", "busy no leader", true},
	} {
		if got := matches(strings.Fields(test.pattern), strings.Fields(test.line)); got != test.want {
			t.Errorf("%q matches %q: %v, want %v", test.pattern, test.line, got, test.want)
		}
	}
}
