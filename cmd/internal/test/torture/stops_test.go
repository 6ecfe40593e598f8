package torture

import (
	"strings"
	"testing"
)

const exitAgain, exitRetired = 1, 78

// A node of 0.1.0 logs falseWarning when it is retired, although no signal has come and the cluster does not need it.
// Later versions word the warning differently, so nothing of theirs is excused.
const (
	falseWarning = "this node stops without permission: if that leaves no majority, the cluster is over until the " +
		"others are back, and for good if they have ended; then make a new one with " +
		"`ticketing cluster init --after-loss`\" why=\"another signal has come\"\n"
	retirement = "\nticketing server: this node is retired: "
)

// stoppedWithoutPermission reports whether the log and the exit code of a process show that it left a cluster that
// may have needed it.
func stoppedWithoutPermission(log string, exitCode int) bool {
	if exitCode == exitRetired && strings.Contains(log, retirement) {
		log = strings.Replace(log, falseWarning, "\n", 1)
	}
	return strings.Contains(log, "stops without permission")
}

func TestOnlyTheFalseWarningOfARetiredNodeIsExcused(t *testing.T) {
	const retired = retirement + "member 4/a4381ea5 has taken over seat 1\n"
	leaderless := strings.Replace(falseWarning, "another signal has come", "there is no leader to ask", 1)
	laterVersion := strings.Replace(falseWarning, "make a new one with", "run `ticketing cluster refound`, or", 1)
	for name, c := range map[string]struct {
		log      string
		exitCode int
		want     bool
	}{
		"retired, with the false warning":   {falseWarning + retired, exitRetired, false},
		"retired, without a warning":        {retired, exitRetired, false},
		"stopped while no leader was known": {leaderless, 0, true},
		"gave up, and was then retired":     {leaderless + falseWarning + retired, exitRetired, true},
		"stopped by a second signal":        {falseWarning, 0, true},
		"failed for another reason":         {falseWarning + "\nticketing server: no disk\n", exitRetired, true},
		"retired, in a later version":       {laterVersion + retired, exitRetired, true},
	} {
		if got := stoppedWithoutPermission(c.log, c.exitCode); got != c.want {
			t.Errorf("%s: stoppedWithoutPermission is %t", name, got)
		}
	}
}
