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
	// places are where a scenario is played: on servers, and on the stand-in for unit tests.
	places = []string{"servers", "memory"}
	// drivers are the languages, and the second way in which the driver of Python calls its client.
	drivers = []string{"go", "python", "python-threads", "javascript", "ruby", "c", "java", "rust", "csharp"}

	scenarioName = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	exceptLine   = regexp.MustCompile(`^except ([a-z -]+): (.+)$`)
)

type scenario struct {
	name       string
	places     []string
	exceptions []exception
	isLong     bool
	steps      []step
}

// exception says why some drivers cannot play a scenario.
type exception struct {
	drivers []string
	reason  string
}

// step is a line of a scenario.
type step struct {
	line  int
	words []string
}

// excuse returns the reason for which a driver does not play the scenario, or "" if it does.
func (s *scenario) excuse(driver, place string) string {
	if driver == "go" && place == "memory" {
		return "Go programs test with real servers from package servertest"
	}
	language, _, _ := strings.Cut(driver, "-")
	for _, e := range s.exceptions {
		if slices.Contains(e.drivers, driver) || slices.Contains(e.drivers, language) {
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
	var current *scenario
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
			current = &scenario{name: name, places: places}
			table = append(table, current)
		case current == nil:
			return nil, fmt.Errorf("line %d: want = NAME first", i+1)
		case words[0] == "except":
			m := exceptLine.FindStringSubmatch(line)
			if m == nil || !allIn(strings.Fields(m[1]), drivers) {
				return nil, fmt.Errorf("line %d: want except DRIVER...: REASON", i+1)
			}
			current.exceptions = append(current.exceptions, exception{strings.Fields(m[1]), m[2]})
		case words[0] == "on" && len(words) == 2 && slices.Contains(places, words[1]):
			current.places = words[1:]
		case line == "long":
			current.isLong = true
		case actions[words[0]] != nil:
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
		{"60 5", "60.000 5.0", true},
		{"time 0..30", "time Infinity", false},
		{"time 1000..", "time inf", true},
		{"busy ~ too long", "busy the queue is too long", true},
		{"busy ~ too long", "busy", false},
		{"busy !~ too long", "busy the queue is too long", false},
		{"busy !~ too long", "busy no leader", true},
	} {
		if got := matches(strings.Fields(test.pattern), strings.Fields(test.line)); got != test.want {
			t.Errorf("%q matches %q: %v, want %v", test.pattern, test.line, got, test.want)
		}
	}
}
