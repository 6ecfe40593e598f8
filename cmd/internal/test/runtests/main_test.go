//go:build unix

package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// events is what go test prints of a package with a test that passes, one that lacks a tool, and a long one.
const events = `
{"Action":"output","Package":"m/a","Test":"TestGood","Output":"    a_test.go:3: a quiet line\n"}
{"Action":"pass","Package":"m/a","Test":"TestGood"}
{"Action":"output","Package":"m/a","Test":"TestRare","Output":"    a_test.go:7: needs a tool\n"}
{"Action":"output","Package":"m/a","Test":"TestRare","Output":"--- SKIP: TestRare (0.00s)\n"}
{"Action":"skip","Package":"m/a","Test":"TestRare"}
{"Action":"output","Package":"m/a","Test":"TestLong","Output":"    a_test.go:9: a quiet line: LONG=1 runs it\n"}
{"Action":"skip","Package":"m/a","Test":"TestLong"}
{"Action":"pass","Package":"m/a","Elapsed":1.5}
`

const racing = `
{"Action":"output","Package":"m/a","Test":"TestRace","Output":"    a_test.go:5: races: QUIET_MACHINE=1 runs it\n"}
{"Action":"skip","Package":"m/a","Test":"TestRace"}
`

const failure = `
{"Action":"output","Package":"m/b","Test":"TestBad","Output":"    b_test.go:3: got 1, want 2\n"}
{"Action":"fail","Package":"m/b","Test":"TestBad"}
{"Action":"output","Package":"m/b","Test":"TestStuck","Output":"panic: test timed out\n"}
{"Action":"fail","Package":"m/b"}
`

// runScript has a shell stand in for go test: it prints the events, and then runs the script.
func runScript(events, script string) string {
	var out strings.Builder
	err := run(exec.Command("sh", "-c", `printf %s "$0"; `+script, events), &out, 50*time.Millisecond)
	return fmt.Sprint(out.String(), "result: ", err)
}

func TestReport(t *testing.T) {
	for _, test := range []struct {
		events, script string
		want           []string
	}{
		{events, "", []string{"1.5 s  a\n", "1 tests passed", "needs a tool\n    a: TestRare\n", "result: <nil>"}},
		{events + racing, "", []string{"1 tests were skipped, because they race a timer. QUIET_MACHINE=1 runs them."}},
		{failure, "exit 1", []string{"got 1, want 2", "NOT ENDED: TestStuck\npanic", "result: go test: TestBad, b"}},
		{"", "echo go: no such package >&2; exit 1", []string{"go: no such package", "it has ended early"}},
		{"", "", []string{"result: no test has run"}},
	} {
		got := runScript(test.events, test.script)
		for _, want := range test.want {
			if !strings.Contains(got, want) || strings.Contains(got, "a quiet line") {
				t.Errorf("want %q, and no line of a test that passed or is long, in:\n%s", want, got)
			}
		}
	}
}
