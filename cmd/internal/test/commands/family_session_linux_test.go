package commands

import (
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// backendAndDaemon starts a child in a session of its own, as PostgreSQL does, and a daemon whose parent has ended.
const backendAndDaemon = `setsid --fork sh -c 'echo $$ >daemon.pid; exec sleep 200'; ` +
	`until [ -s daemon.pid ]; do sleep 0.01; done; ` +
	`setsid sh -c 'echo $$ >backend.pid; exec sleep 200' & wait`

func TestAChildWithItsOwnSessionEndsWithTheLease(t *testing.T) {
	t.Parallel()
	j := newScriptedJob(t, startTestServer(t), "dash", false)
	j = j.startInTime("exec $T lock --lease", backendAndDaemon, "backend")
	j.expectExit(exitLeaseOver)
	if backend, daemon := gone(j.pidOf("backend")), gone(j.pidOf("daemon")); !backend || daemon {
		t.Errorf("the backend has ended: %v, and the daemon: %v", backend, daemon)
	}
	if said := j.read("stderr"); !strings.Contains(said, "`setsid --fork`") {
		t.Errorf("stderr has %q", said)
	}
}

func TestNoSessionBeginsWhileTheFamilyIsSearched(t *testing.T) {
	t.Parallel()
	const script = `for i in 1 2 3 4; do
while :; do setsid sh -c 'echo $$ >>tasks.pid; exec sleep 200' & sleep 0.02; done &
done; wait`
	for range 3 { // One job can miss the race.
		t.Run("", func(t *testing.T) {
			t.Parallel()
			j := newScriptedJob(t, startTestServer(t), "dash", false)
			j = j.startInTime("exec $T lock --lease", script, "tasks")
			j.expectExit(exitLeaseOver)
			for pid := range strings.FieldsSeq(j.read("tasks.pid")) {
				if !gone(int(atoi(t, pid))) {
					t.Errorf("task %s works on after the lease", pid)
				}
			}
		})
	}
}

// The keeper of the inner ticketing adopts the daemon, and is itself a member of the outer family.
func TestTheDaemonOfANestedTicketingOutlastsTheLease(t *testing.T) {
	t.Parallel()
	j := newScriptedJob(t, startTestServer(t), "dash", false)
	inner := "TICKETING_TOKEN='" + rig.ClientSecret + "' $T lock --lease 250s inner-$$ -- sh -s"
	j = j.startInTime("exec $T lock --lease", inner+" <<'END'\n"+backendAndDaemon+"\nEND", "backend")
	j.expectExit(exitLeaseOver)
	if backend, daemon := gone(j.pidOf("backend")), gone(j.pidOf("daemon")); !backend || daemon {
		t.Errorf("the backend has ended: %v, and the daemon: %v", backend, daemon)
	}
}

func TestAChildWithItsOwnSessionEndsWhenTicketingIsKilled(t *testing.T) {
	t.Parallel()
	j := newScriptedJob(t, startTestServer(t), "dash", false)
	j.start(underLock, backendAndDaemon)
	j.pidOf("backend")
	syscall.Kill(j.pid, syscall.SIGKILL)
	j.awaitEndOf("backend")
	if gone(j.pidOf("daemon")) {
		t.Error("the daemon has ended")
	}
}

func TestAChildWithItsOwnSessionGetsNoSignalThatIsPassedOn(t *testing.T) {
	t.Parallel()
	j := newScriptedJob(t, startTestServer(t), "dash", false)
	j.start(underLock, backendAndDaemon)
	backend := j.pidOf("backend")
	syscall.Kill(j.pid, syscall.SIGTERM)
	j.expectExit(143)
	if gone(backend) {
		t.Error("the backend has ended")
	}
}
