package commands

import (
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestAMistakeGetsOneLineThatLeadsOn(t *testing.T) {
	t.Parallel()
	cert, key := rig.Certificate(t)
	ports := func(s *testServer) (lock, admin string) {
		return strings.TrimPrefix(s.ClientEnv[0], "TICKETING_ADDRS="), strings.TrimPrefix(s.AdminURL, "http://")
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
		got := rig.Run(t, nil, strings.Fields(c.typed)...)
		got.Said(t, c.typed, c.code, c.says)
		// Ahead of it, net/http may log a greeting that came before its request.
		if _, said, _ := strings.Cut(got.Stderr, "ticketing"); strings.Count(said, "\n") != 1 {
			t.Errorf("%s: want one line, got:\n%s", c.typed, got.Stderr)
		}
	}
	rig.Run(t, nil, "-v").Said(t, "-v", exitOK, "protocols")
}
