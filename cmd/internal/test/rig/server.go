//go:build unix

package rig

import (
	"encoding/json"
	"strings"
	"testing"
)

// ClientSecret is what clients of a Server prove that they know.
const ClientSecret = "a secret of the tests"

// Server is the process of a single server.
type Server struct {
	*Running
	Addr      string // Addr is the address of the client port.
	AdminURL  string
	ClientEnv []string // Commands reach the server with these variables.
}

// StartServer starts a server on free ports, with further variables, and waits until it serves.
func StartServer(t testing.TB, environ ...string) *Server {
	t.Helper()
	defaults := []string{
		"TICKETING_LISTEN=127.0.0.1:0", "TICKETING_ADMIN_LISTEN=127.0.0.1:0", "TICKETING_LOG_FORMAT=json",
		"TICKETING_TOKEN=" + ClientSecret,
	}
	s := &Server{Running: Start(t, append(defaults, environ...))}
	var serving struct{ Msg, Clients, Admin string }
	Eventually(t, "the server says that it serves", func() bool {
		ended := s.HasEnded()
		for line := range strings.Lines(s.Log.String()) {
			if json.Unmarshal([]byte(line), &serving) == nil && serving.Msg == "serving" {
				return true
			}
		}
		if ended {
			t.Fatalf("the server ended: %s", s.Log.String())
		}
		return false
	})
	s.Addr, s.AdminURL = serving.Clients, "http://"+serving.Admin
	s.ClientEnv = []string{
		"TICKETING_ADDRS=" + s.Addr, "TICKETING_TOKEN=" + ClientSecret, "TICKETING_ADMIN_ADDRS=" + s.AdminURL,
	}
	return s
}

// Run runs a command against the server.
func (s *Server) Run(args ...string) Outcome {
	s.T.Helper()
	return Run(s.T, s.ClientEnv, args...)
}

// Start starts a command against the server.
func (s *Server) Start(args ...string) *Running {
	s.T.Helper()
	return Start(s.T, s.ClientEnv, args...)
}
