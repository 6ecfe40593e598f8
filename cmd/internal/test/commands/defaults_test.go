//go:build unix

package commands

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/servertest/tcpproxy"
)

// The server has the variables of README's first command, apart from ports that no other test uses.
func TestAServerWithoutSettingsRemembersItsLeases(t *testing.T) {
	t.Parallel()
	home, addr := t.TempDir(), rig.FreeAddr(t)
	environ := []string{"HOME=" + home, "TICKETING_LISTEN=" + addr, "TICKETING_ADMIN_LISTEN=off"}
	acquire := func() rig.Outcome {
		return rig.Run(t, nil, "acquire", "--addr", addr, "--wait", "0s", "--lease", "250s", "k")
	}
	first := rig.Start(t, environ, "server")
	first.AwaitLog("msg=serving")
	acquire().Expect(t, exitOK)
	first.Kill()
	rig.Start(t, environ, "server").AwaitLog("msg=serving")
	acquire().Said(t, "after the crash", exitNotGranted, "recovering")
	_, port, _ := net.SplitHostPort(addr)
	if _, err := os.Stat(filepath.Join(home, ".local/state/ticketing", port)); err != nil {
		t.Error(err)
	}
}

func TestPlaintextTrafficHasNoSecret(t *testing.T) {
	t.Parallel()
	s := startTestServer(t, teamSecrets, "TICKETING_ADMIN_TOKEN="+viewAdmin)
	var traffic rig.Buffer
	relay := func(server string) string {
		record := func(dst, src net.Conn) { io.Copy(dst, io.TeeReader(src, &traffic)) }
		proxy := tcpproxy.Proxy{Server: server, Filters: func() (_, _ tcpproxy.Filter) { return record, record }}
		return proxy.Start(t, "127.0.0.1:0")
	}
	relayed := slices.Concat(s.ClientEnv, []string{
		"TICKETING_ADDRS=" + relay(s.Addr), "TICKETING_ADMIN_ADDRS=" + relay(strings.TrimPrefix(s.AdminURL, "http://")),
		"TICKETING_ALLOW_PLAINTEXT=yes", // It is only for servers that know no proofs.
	})
	operator := slices.Concat(relayed, []string{"TICKETING_ADMIN_TOKEN=" + viewAdmin})
	const key = "billing/a&b=ü?%"
	for _, line := range []string{"acquire " + key, "status", "keys --prefix " + key, "release --force " + key} {
		rig.Run(t, operator, strings.Fields(line)...).Said(t, line, exitOK)
	}
	rig.Run(t, asBilling(relayed), "keys").Said(t, "a team's keys", exitOK, prefixesNote)
	rig.Run(t, asBilling(relayed), "events").Said(t, "a team's events", exitOK, "forced_release")
	for _, line := range []string{"events --follow", "status --watch"} {
		requests := func() int { return strings.Count(traffic.String(), "Authorization: ") }
		before, watcher := requests(), rig.Start(t, operator, strings.Fields(line)...)
		rig.Eventually(t, line+" asks again", func() bool { return requests() > before+1 })
		watcher.Kill()
	}
	secrets := []string{viewAdmin, rig.ClientSecret, billingSecret, auth.ViewPassword(billingSecret)}
	for _, secret := range append(secrets, "Authorization: Basic", "Authorization: Bearer") {
		if strings.Contains(traffic.String(), secret) {
			t.Errorf("the traffic has %q", secret)
		}
	}
}

// jobCommands hold a key until their command has ended. The last one has a round, which only a failure would free.
func jobCommands() [][]string {
	return [][]string{
		{"lock"}, {"lead"}, {"once", "--round", "876000h", "--no-overlap", "--release-on-failure", "--taken", "9"},
	}
}

func TestStoppedBackgroundWorkIsNoSuccess(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	for _, command := range jobCommands() {
		run := func(key, script string) rig.Outcome {
			return s.Run(slices.Concat(command, []string{command[0] + key, "--", "sh", "-c", script})...)
		}
		if o := run("/quiet", "sleep 0.01 & wait"); o != (rig.Outcome{}) {
			t.Errorf("%s: a success ends with %+v", command[0], o)
		}
		run("/failed", "sleep 100 & exit 3").Said(t, command[0], 3)
		run("/cut", "sleep 100 &").Said(t, command[0], exitLeaseOver, "background work was stopped")
		if command[0] == "once" {
			run("/cut", "true").Said(t, "the same round", 9)
		}
	}
}

func TestASuccessAfterAForcedReleaseIsNoSuccess(t *testing.T) {
	t.Parallel()
	for _, command := range jobCommands() {
		s := startTestServer(t, "TICKETING_ADMIN_TOKEN="+viewAdmin)
		s.ClientEnv = append(s.ClientEnv, "TICKETING_ADMIN_TOKEN="+viewAdmin)
		args, finish := commandThatWaits(t, command)
		job := s.Start(args...)
		job.Line()
		s.Run("release", "--force", "k").Expect(t, exitOK)
		finish()
		job.Await().Said(t, command[0], exitLeaseOver, "released by force")
		if command[0] == "once" {
			s.Run(append(command, "k", "--", "true")...).Said(t, "a retry in the same round", exitOK)
		}
	}
}

func TestASuccessOutlastsARestartOfTheServer(t *testing.T) {
	t.Parallel()
	listen := "TICKETING_LISTEN=" + rig.FreeAddr(t)
	s := startTestServer(t, listen)
	args, finish := commandThatWaits(t, []string{"lock"})
	job := s.Start(args...)
	job.Line()
	s.Kill()
	startTestServer(t, listen)
	finish()
	job.Await().Expect(t, exitOK)
}

// commandThatWaits completes command with the key k and a script, which prints a line and succeeds after finish.
func commandThatWaits(t *testing.T, command []string) (args []string, finish func()) {
	file := filepath.Join(t.TempDir(), "finish")
	const script = `echo began; until [ -e "$0" ]; do sleep 0.05; done`
	return slices.Concat(command, []string{"k", "--", "sh", "-c", script, file}), func() {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheWindowOfOnce(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	for flags, want := range map[string]time.Duration{
		"--round 1h b": 75 * time.Second, "--round 1h --window 50s c": 50 * time.Second,
	} {
		began := time.Now()
		o := s.Run(strings.Fields("once "+flags+" -- printenv TICKETING_LOCK_DEADLINE")...).Expect(t, exitOK)
		end, err := time.Parse(time.RFC3339, strings.TrimSpace(o.Stdout))
		if err != nil || end.Sub(began) < want-2*time.Second || time.Until(end) > want {
			t.Errorf("once %s: the window ends after %v, want %v (%v)", flags, end.Sub(began), want, err)
		}
	}
}
