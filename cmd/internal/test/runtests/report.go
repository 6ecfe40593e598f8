//go:build unix

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// event is a line of `go test -json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // Elapsed is in seconds.
}

// test names a test of a package. Without a name it stands for the package.
type test struct{ folder, name string }

// report turns events into text for people.
type report struct {
	out     io.Writer
	output  map[test][]string              // output has the lines of each test that has not ended.
	skipped map[string]map[string][]string // skipped has the names of tests by reason, then by folder.
	failed  []string
	passed  int
	racing  int // racing counts the tests that rig.NeedsQuietMachine has skipped.
}

func newReport(out io.Writer) *report {
	return &report{out: out, output: map[test][]string{}, skipped: map[string]map[string][]string{}}
}

// read reads events to their end. What is no event, such as an error of the go command, is printed as it is.
func (r *report) read(events io.Reader) {
	lines := bufio.NewReader(events)
	for {
		line, err := lines.ReadString('\n')
		var e event
		if json.Unmarshal([]byte(line), &e) == nil {
			r.handle(e)
		} else {
			fmt.Fprint(r.out, line)
		}
		if err != nil {
			return
		}
	}
}

func (r *report) handle(e event) {
	_, folder, _ := strings.Cut(e.Package, "/")
	t := test{folder, e.Test}
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			r.output[t] = append(r.output[t], e.Output)
		}
	case "pass":
		if t.name == "" {
			fmt.Fprintf(r.out, "ok   %5.1f s  %s\n", e.Elapsed, folder)
		} else {
			r.passed++
		}
		delete(r.output, t)
	case "skip":
		if t.name != "" { // A skip without a name means that the package has no tests.
			r.noteSkip(t)
		}
		delete(r.output, t)
	case "fail":
		r.printFailure(t)
	}
}

// printFailure prints what a test wrote. With a package come the tests that never ended, as after a timeout.
func (r *report) printFailure(t test) {
	if t.name == "" {
		for other := range r.output {
			if other.folder == t.folder && other != t {
				fmt.Fprintf(r.out, "--- NOT ENDED: %s\n%s", other.name, strings.Join(r.output[other], ""))
				delete(r.output, other)
			}
		}
	}
	fmt.Fprint(r.out, strings.Join(r.output[t], ""))
	delete(r.output, t)
	if t.name == "" {
		r.failed = append(r.failed, t.folder)
	} else if !strings.Contains(t.name, "/") {
		r.failed = append(r.failed, t.name)
	}
}

var loggedLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// noteSkip takes the first line of the test's last message for the reason. It ignores a test of another command.
func (r *report) noteSkip(t test) {
	reason := "no reason is given"
	for _, line := range r.output[t] {
		if m := loggedLine.FindStringSubmatch(line); m != nil {
			reason = m[1]
		}
	}
	if strings.Contains(reason, "QUIET_MACHINE=1") {
		r.racing++
	}
	if strings.HasSuffix(reason, " runs it") {
		return
	}
	if r.skipped[reason] == nil {
		r.skipped[reason] = map[string][]string{}
	}
	r.skipped[reason][t.folder] = append(r.skipped[reason][t.folder], t.name)
}

func (r *report) summarize() {
	if r.racing > 0 {
		fmt.Fprintf(r.out, "\n%d tests were skipped, because they race a timer. QUIET_MACHINE=1 runs them.\n", r.racing)
	}
	if len(r.skipped) == 0 {
		fmt.Fprintf(r.out, "\n%d tests passed.\n", r.passed)
		return
	}
	fmt.Fprintf(r.out, "\n%d tests passed. These could not run here:\n", r.passed)
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		fmt.Fprintln(r.out, reason)
		for _, folder := range slices.Sorted(maps.Keys(r.skipped[reason])) {
			names := slices.Sorted(slices.Values(r.skipped[reason][folder]))
			fmt.Fprintln(r.out, wrap("    "+folder+":", names))
		}
	}
}

// failures names the tests and packages that failed.
func (r *report) failures() string {
	if len(r.failed) == 0 {
		return "it has ended early"
	}
	return strings.Join(r.failed, ", ")
}

// wrap appends words to text, in lines of at most 100 columns.
func wrap(text string, words []string) string {
	const columns, indent = 100, "       "
	width := len(text)
	for _, word := range words {
		if width+1+len(word) > columns {
			text += "\n" + indent
			width = len(indent)
		}
		text += " " + word
		width += 1 + len(word)
	}
	return text
}
