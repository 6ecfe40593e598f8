package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/client"
)

func (s *testServer) events(flags ...string) (events []nodeEvent, notes string) {
	s.t.Helper()
	o := s.run(append([]string{"events", "--json"}, flags...)...).expect(s.t, exitOK)
	var all struct{ Events []nodeEvent }
	if err := json.Unmarshal([]byte(o.stdout), &all); err != nil {
		s.t.Fatalf("%v: %s", err, o.stdout)
	}
	return all.Events, o.stderr
}

func TestEventsAreFollowedThroughARestart(t *testing.T) {
	t.Parallel()
	const secret = "TICKETING_ADMIN_TOKEN=an admin secret of the tests"
	atA, atB := localAddr(t), localAddr(t)
	a, b := startTestServer(t, "TICKETING_ADMIN_LISTEN="+atA, secret), startTestServer(t, "TICKETING_ADMIN_LISTEN="+atB)
	a.environ = append(a.environ, secret, "TICKETING_NAME=ann")
	follower := a.start("events", "--follow", "--admin", atA, "--admin", atB)
	next := func(parts ...string) {
		t.Helper()
		line := follower.line()
		for strings.Contains(line, " stall ") { // on a busy machine
			line = follower.line()
		}
		for _, part := range parts {
			if !strings.Contains(line, part) {
				t.Fatalf("want %q in: %s", part, line)
			}
		}
	}
	b.signal(syscall.SIGHUP)
	next(atB, "reloaded")
	a.acquire("stuck")
	a.run("release", "--force", "stuck").expect(t, exitOK)
	next(atA, `"stuck" was released by force, by "force:ann"`, "token=")

	b.signal(syscall.SIGKILL)
	b.wait()
	a.acquire("job", "--lease", "1s")
	next(atA, `The lease of "job" ran out: "ann" at 127.`, "nobody waited")
	if events, notes := a.events("--admin", atB, "--admin", atA, "--key", "job", "--since", "1h"); len(events) != 1 || !strings.Contains(notes, atB+" are missing") {
		t.Errorf("%+v\n%s", events, notes)
	}
	b.run("events").expect(t, exitUnreachable)
	b.run("events", "--since", "today").expect(t, exitUsage)

	startTestServer(t, "TICKETING_ADMIN_LISTEN="+atB).signal(syscall.SIGHUP)
	next(atB, "reloaded")
	follower.signal(syscall.SIGINT)
	follower.wait().expect(t, exitOK)
}

func TestEventsOfAFloodComeInPagesAndSayWhatIsDropped(t *testing.T) {
	t.Parallel()
	addr := localAddr(t)
	s := startTestServer(t, "TICKETING_LISTEN="+addr)
	broker, err := client.New(client.Config{Addrs: []string{addr}, Token: testToken, Name: strings.Repeat("n", 64)})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	const flood = 1500
	for i := range flood {
		if _, err := broker.Lock(t.Context(), fmt.Sprintf("%0100d", i), time.Minute, time.Second); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "each lease is shown once, or counted as dropped", func() bool {
		events, notes := s.events()
		shown := 0
		for i, e := range events {
			if e.Token != 0 || e.Owner != 0 || i > 0 && e.Time.Before(events[i-1].Time) {
				t.Fatalf("out of order, or with what needs the admin token: %+v", e)
			}
			if e.Kind == "lease_expired" {
				shown++
			}
		}
		return shown > 1000 && strings.Contains(notes, fmt.Sprintf(", %d since it started", flood-shown))
	})
}
