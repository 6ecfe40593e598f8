package commands

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestAnOperatorSeesAndFreesARoundThatIsDone(t *testing.T) {
	t.Parallel()
	const secret = "TICKETING_ADMIN_TOKEN=the secret of the operators"
	s := startTestServer(t, secret)
	s.ClientEnv = append(s.ClientEnv, secret)
	s.Run(onceArgs("job", "--", "true")...).Expect(t, exitOK)
	if got := s.Run(onceArgs("job", "--", "false")...); got != (rig.Outcome{}) {
		t.Errorf("a machine that is on time ends with %+v", got)
	}
	late := onceArgs("--window", "1s", "job", "--", "false")
	rig.Eventually(t, "a late machine says that the round is done", func() bool {
		return strings.Contains(s.Run(late...).Expect(t, exitOK).Stderr, "`ticketing lead --wait 0s job -- CMD`")
	})
	if got := s.Run(onceArgs("--window", "1s", "--taken", "0", "job", "--", "false")...); got != (rig.Outcome{}) {
		t.Errorf("with --taken, a late machine ends with %+v", got)
	}

	s.Run("keys").Said(t, "keys", exitOK, `round "job`+centuryRound+`"`, "done, began", "days left")
	s.Run("keys", "--json").Said(t, "JSON", exitOK, `"is_mark"`)
	s.Run("status").Said(t, "status", exitOK, "rounds done")
	s.Run("release", "--force", "job"+centuryRound).Expect(t, exitOK)
	s.Run("events", "--key", "job").Said(t, "events", exitOK, "its round was done")
	s.Run(late...).Expect(t, 1)
}

func TestAFullShareOfMarksIsReported(t *testing.T) {
	t.Parallel()
	s := startTestServer(t, "TICKETING_MAX_KEYS=2")
	s.Run(onceArgs("first", "--", "true")...).Expect(t, exitOK)
	s.Run(onceArgs("second", "--", "true")...).Said(t, "once", exitOK, "the round was not marked as done")
	if got := s.Run("status").Stdout; !strings.Contains(got, "the limit of 1 marks is reached") {
		t.Errorf("status prints %s", got)
	}
}

// The line is that of the manual, with a short window, a round that does not end, and a job that does as it is told.
func TestTheManualsJobThatMustFinish(t *testing.T) {
	rig.NeedsQuietMachine(t)
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(rig.Root(t), "docs/guides/jobs.md"))
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^\*/5 .* ticketing once --schedule '[^']*' (.* --) `).FindSubmatch(page)
	if line == nil {
		t.Fatal("jobs.md has no line for a crontab that calls every 5 minutes")
	}
	call := func(script string) []string {
		return append(onceArgs(strings.Fields("--window 3s "+string(line[1]))...), "sh", "-c", script)
	}
	s := startTestServer(t)

	killed := s.Start(call("echo $$; exec sleep 1000")...)
	job := killed.Line()
	if got := s.Run(call("echo ran")...); got != (rig.Outcome{}) {
		t.Errorf("a call during the run ends with %+v", got)
	}
	killed.Signal(syscall.SIGKILL)
	s.Run("lock", "--wait", "1m", "billing/invoices"+centuryRound, "--", "sh", "-c", "kill "+job+" || true")

	deployed := s.Start(call("echo began; exec sleep 1000")...)
	deployed.Line()
	deployed.Signal(syscall.SIGTERM)
	deployed.Await().Expect(t, 128+int(syscall.SIGTERM))

	s.Run(call("echo ran")...).Said(t, "the third run", exitOK, "ran")
	s.Run("acquire", "--wait", "4s", "billing/invoices"+centuryRound).Expect(t, exitNotGranted)
	if got := s.Run(call("echo ran")...); got != (rig.Outcome{}) {
		t.Errorf("a call after the success and its window ends with %+v", got)
	}
}
