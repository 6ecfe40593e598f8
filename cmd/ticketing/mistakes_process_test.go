package main

import (
	"strings"
	"testing"
)

func TestAMistakeGetsOneLineThatLeadsOn(t *testing.T) {
	t.Parallel()
	cert, key := selfSigned(t)
	ports := func(s *testServer) (lock, admin string) {
		return strings.TrimPrefix(s.environ[0], "TICKETING_ADDRS="), strings.TrimPrefix(adminURL(s), "http://")
	}
	lock, admin := ports(startTestServer(t))
	lockTLS, adminTLS := ports(startTestServer(t, "TICKETING_TLS_CERT="+cert, "TICKETING_TLS_KEY="+key))
	for _, c := range []struct {
		typed string
		code  int
		says  string
	}{
		{"status --admin " + adminTLS, exitUnreachable, "--admin https://" + adminTLS + " --tls-ca"},
		{"status --admin https://" + adminTLS, exitAuth, "--tls-ca"},
		{"keys --tls-insecure --admin " + admin, exitUnreachable, "--admin http://" + admin},
		{"status --admin " + lock, exitUnreachable, "--admin takes the admin port"},
		{"status --admin " + lockTLS, exitUnreachable, "--admin takes the admin port"},
		{"acquire k --wait 0s --addr " + lockTLS, exitUnreachable, "--tls-ca"},
		{"cluster status", exitConfig, "`ticketing status`"},
		{"unlock job", exitUsage, "mean release?"},
		{"list", exitUsage, "mean keys?"},
		{"ls", exitUsage, "mean keys?"},
		{"locks", exitUsage, "mean keys?"},
		{"help lokc", exitUsage, "mean lock?"},
		{"clutser status", exitUsage, "mean cluster?"},
		{"lock --lease 1h k -- true", exitUsage, "into steps"},
	} {
		got := run(t, nil, strings.Fields(c.typed)...)
		got.said(t, c.typed, c.code, c.says)
		// Ahead of it, net/http may log a greeting that came before its request.
		if _, said, _ := strings.Cut(got.stderr, "ticketing"); strings.Count(said, "\n") != 1 {
			t.Errorf("%s: want one line, got:\n%s", c.typed, got.stderr)
		}
	}
	run(t, nil, "-v").said(t, "-v", exitOK, "protocols")
}
