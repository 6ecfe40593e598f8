package commands

import (
	"strings"
	"testing"
)

func TestPipeListsItsFeatures(t *testing.T) {
	t.Parallel()
	p := startPipe(t, startTestServer(t).ClientEnv)
	p.say("features f", "features", "leave")
	p.expect("f features leave limit")
	p.expect("- invalid .*")
	p.expect("- invalid .*")
}

func TestPipeReadsTheLastLeaveOfAProgramThatHasDied(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	p := startPipe(t, s.ClientEnv)
	p.say("acquire a 10 200 kept")
	p.expect("a granted .*")
	p.out.Close()
	p.say(strings.Repeat("features f\n", 2000) + "leave a") // The first answer cannot be written.
	p.in.Close()
	p.ends(exitOK)

	other := startPipe(t, s.ClientEnv)
	other.say("acquire a 0 30 kept")
	other.expect("a timeout .*")
}

func TestPipeAnswersLeave(t *testing.T) {
	t.Parallel()
	p := startPipe(t, startTestServer(t).ClientEnv)
	p.say("lead a 10 200 n")
	p.expect("a granted .*")
	p.say("lead b 60 3 n", "leave b", "leave unknown", "leave a", "leave a")
	p.expect("b not-held")
	p.expect("unknown not-held")
	p.expect("a left")
	p.expect("a left")
	p.say("cancel b")
	p.expect("b cancelled")
	p.say("release a")
	p.expect("a released")

	p.say("lead c 10 3 n")
	p.expect("c granted .*")
	p.say("leave c")
	for p.expect("c (left|until .*)")[1] != "left" {
	}
	for p.expect("c (ended|until .*)")[1] != "ended" { // A lead that is extended would never end.
	}
	p.say("leave c")
	p.expect("c not-held")
}

// A library may pass a name on unchecked, and rely on the pipe to refuse a space in it.
func TestPipeReadsNoLimitFromAProgramThatHasNotAskedForFeatures(t *testing.T) {
	t.Parallel()
	p := startPipe(t, startTestServer(t).ClientEnv)
	p.say("lead a 10 30 shard 1")
	p.expect(`a invalid "shard 1": .*`)
}

func TestPipeRefusesABadLimit(t *testing.T) {
	t.Parallel()
	p := startPipe(t, startTestServer(t).ClientEnv)
	p.say("features f")
	p.expect("f features .*")
	for _, limit := range []string{"0", "0.0009", "-1", "31622401", "NaN", "", "word", "1 2"} {
		p.say("lead c 0 30 other " + limit)
		p.expect("c invalid a limit of .*: want 0.001 to 31622400 seconds.*")
	}
	p.say("acquire c 0 30 other 5")
	p.expect("c invalid .*")
}
