package commands

import (
	"strings"
	"syscall"
	"testing"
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
