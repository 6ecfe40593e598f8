package commands

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/rig"
)

// roundState returns what has become of the round of the job "job": free, marked or taken.
func roundState(t *testing.T, broker *client.Broker) string {
	t.Helper()
	ticket, err := broker.Lock(t.Context(), "job"+centuryRound, 0, time.Minute)
	refusal, isRefused := errors.AsType[*client.TimeoutError](err)
	switch {
	case err == nil && ticket.Release(t.Context()) == nil:
		return "free"
	case !isRefused:
		t.Fatal(err)
	case refusal.HolderLeft > 250*time.Second:
		return "marked"
	}
	return "taken"
}

// These are the endings of the shared scenarios "once-ending-...". A window of 250 s would outlast the rig's patience,
// so a call with that window must not pause. The command's exit is its death by SIGKILL.
func TestOnlyASuccessOfTheCommandMakesAMark(t *testing.T) {
	t.Parallel()
	const secret = "TICKETING_ADMIN_TOKEN=the secret of the operators"
	const works = "echo began; exec sleep 1000"
	signal := func(sig syscall.Signal) func(*rig.Server, *rig.Running) {
		return func(_ *rig.Server, r *rig.Running) {
			r.Line()
			r.Signal(sig)
		}
	}
	for ending, test := range map[string]struct {
		window, script string
		act            func(*rig.Server, *rig.Running)
		code           int
		pauses         bool
		want           string
	}{
		"success":      {window: "250s", script: "true", want: "marked"},
		"error":        {window: "8s", script: "exit 3", code: 3, pauses: true, want: "free"},
		"bug":          {window: "8s", script: "kill -KILL $$", code: 137, pauses: true, want: "free"},
		"cancellation": {window: "250s", script: works, act: signal(syscall.SIGTERM), code: 143, want: "free"},
		"exit":         {window: "250s", script: works, act: signal(syscall.SIGKILL), code: -1, want: "taken"},
		"overlap":      {window: "250s", script: "exit 3", code: 9, want: "free"},
		"lost lead": {window: "8s", script: works, code: exitLeaseOver, pauses: true, want: "free",
			act: func(s *rig.Server, r *rig.Running) {
				r.Line()
				s.Run("release", "--force", "job")
			}},
	} {
		t.Run(ending, func(t *testing.T) {
			if test.pauses {
				rig.NeedsQuietMachine(t)
			}
			t.Parallel()
			s := startTestServer(t, secret)
			s.ClientEnv = append(s.ClientEnv, secret)
			if ending == "overlap" {
				s.acquire("job", "--lease", "250s")
			}
			began := time.Now()
			r := s.Start(onceArgs("--window", test.window, "--no-overlap", "--taken", "9", "job", "--",
				"sh", "-c", test.script)...)
			if test.act != nil {
				test.act(s.Server, r)
			}
			r.Await().Expect(t, test.code)
			if took := time.Since(began); test.pauses && took < 8*time.Second {
				t.Errorf("the command has kept its round for only %v", took)
			}
			if got := roundState(t, brokerFor(t, s.ClientEnv)); got != test.want {
				t.Errorf("the round is %s, want %s", got, test.want)
			}
		})
	}
}

func TestASignalEndsThePauseAfterAFailure(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	r := s.Start(onceArgs("--window", "250s", "--no-overlap", "job", "--", "sh", "-c", "echo began; exit 3")...)
	r.Line()
	s.Run("lock", "--wait", "1m", "job", "--", "true").Expect(t, exitOK) // The name is free when the job has ended.
	s.Run(onceArgs("--taken", "9", "job", "--", "true")...).Said(t, "a machine that is on time", 9)
	r.Signal(syscall.SIGTERM)
	r.Await().Expect(t, 3)
	s.Run(onceArgs("--taken", "9", "job", "--", "true")...).Said(t, "the retry", exitOK)
}

func TestARetryAfterAKillIsNoSuccess(t *testing.T) {
	rig.NeedsQuietMachine(t)
	t.Parallel()
	s := startTestServer(t)
	killed := s.Start(onceArgs("--window", "250s", "job", "--", "sh", "-c", "echo began; exec sleep 1000")...)
	killed.Line()
	killed.Signal(syscall.SIGKILL)
	killed.Await()
	retry := onceArgs("--window", "8s", "--taken", "9", "job", "--", "true")
	s.Run(retry...).Said(t, "the same machine", exitNotGranted, "an earlier call on this machine")
	rig.Run(t, append(s.ClientEnv, "TICKETING_NAME=web2"), retry...).Said(t, "another machine", 9)
}
