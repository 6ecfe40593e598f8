package commands

import (
	"encoding/json"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// testServer is a server process, and the commands that tests of this package run against it.
type testServer struct{ *rig.Server }

// startTestServer starts a server on free ports, with further variables.
func startTestServer(t *testing.T, environ ...string) *testServer {
	t.Helper()
	return &testServer{rig.StartServer(t, environ...)}
}

// commandsFor returns a testServer without a process, whose commands go to a cluster.
func commandsFor(c *rig.Cluster) *testServer {
	return &testServer{&rig.Server{Running: &rig.Running{T: c.T}, ClientEnv: c.ClientEnv()}}
}

// acquire acquires key and returns the grant.
func (s *testServer) acquire(key string, flags ...string) grant {
	s.T.Helper()
	out := s.Run(append([]string{"acquire", "--json", key}, flags...)...).Expect(s.T, exitOK).Stdout
	var g grant
	if err := json.Unmarshal([]byte(out), &g); err != nil {
		s.T.Fatalf("%v: %s", err, out)
	}
	return g
}

// waiters returns how many wait in all.
func (s *testServer) waiters() int {
	s.T.Helper()
	var status struct{ Waiters int }
	out := s.Run("status", "--json").Expect(s.T, exitOK).Stdout
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		s.T.Fatalf("%v: %s", err, out)
	}
	return status.Waiters
}
