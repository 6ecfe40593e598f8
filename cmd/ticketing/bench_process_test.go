package main

import (
	"encoding/json"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/ticketing/bench"
)

func TestBenchMeasuresAServer(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	measure := func(args ...string) (r bench.Result) {
		t.Helper()
		out := s.run(append([]string{"bench", "--json", "--duration", "100ms"}, args...)...).expect(t, exitOK).stdout
		if err := json.Unmarshal([]byte(out), &r); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if r.Granted == 0 || r.Released == 0 || r.Rate <= 0 || r.Latency.P50 <= 0 || r.Latency.P50 > r.Latency.P99 || r.Latency.P99 > r.Latency.Max {
			t.Errorf("bench %v: %+v", args, r)
		}
		return r
	}
	if r := measure("--connections", "3", "--in-flight", "100", "--key-size", "40"); r.Keys != 300 || r.Slowest != 0 {
		t.Errorf("distinct keys: %+v", r)
	}
	if r := measure("--contended", "--connections", "5"); r.Keys != 1 || r.Slowest <= 0 || r.Slowest > 1 || r.InFlight != 1 {
		t.Errorf("one key: %+v", r)
	}
	r := measure("--rate", "200", "--duration", "1s", "--keys", "50", "--skewed", "--held", "3000")
	if r.Planned != 200 || r.Keys != 50 || r.Choice != "skewed" || r.Held != 3000 || r.InFlight != 1024 || r.Late.Max <= 0 {
		t.Errorf("on schedule: %+v", r)
	}
	if out := s.run("bench", "--duration", "100ms").expect(t, exitOK).stdout; !strings.Contains(out, "requests/s") || !strings.Contains(out, "p99.99") {
		t.Errorf("bench prints %s", out)
	}
	var status struct {
		Held int `json:"held_keys"`
	}
	json.Unmarshal([]byte(s.run("status", "--json").stdout), &status)
	if status.Held != 0 {
		t.Errorf("bench leaves %d keys held", status.Held)
	}
}

// Of the addresses of a cluster, the one of its leader is measured.
func TestBenchFindsTheLeader(t *testing.T) {
	t.Parallel()
	c := newChaosCluster(t, 3)
	c.startAll()
	leader := c.leader()
	args := []string{"bench", "--duration", "100ms", "--connections", "2", "--addr", "127.0.0.1:1"}
	run(t, nil, append(args, "--addr", "127.0.0.1:2")...).said(t, "nobody", exitUnreachable, "127.0.0.1:2: connect: connection refused", "name a server that serves")
	run(t, nil, append(args, "--addr", c.others(leader)[0].client)...).said(t, "a follower", exitUnreachable, "does not lead; the leader is")
	for _, n := range append(c.others(leader), leader) {
		args = append(args, "--addr", n.client)
	}
	eventually(t, "bench to measure the leader", func() bool { // it may change meanwhile
		o := run(t, nil, args...)
		return o.code == exitOK && strings.HasPrefix(o.stdout, c.leader().client+": ")
	})
}

func TestBenchDoesNotCallFailuresSpeed(t *testing.T) {
	t.Parallel()
	s := startTestServer(t, "TICKETING_MAX_KEYS=10")
	got := s.run("bench", "--duration", "100ms", "--in-flight", "16").expect(t, exitNegative)
	if !strings.Contains(got.stderr, "too_many_keys") {
		t.Errorf("stderr: %s", got.stderr)
	}
}

// Held keys take room while the load runs. They are given back also after a failure.
func TestBenchHoldsKeys(t *testing.T) {
	t.Parallel()
	s := startTestServer(t, "TICKETING_MAX_KEYS=10")
	s.run("bench", "--held", "11").said(t, "one too many", exitNegative, "--held 11", "too_many_keys")
	s.run("bench", "--held", "10", "--duration", "1s", "--rate", "200").said(t, "no room left", exitNegative, "what it was to do: too_many_keys")
	s.run("acquire", "room").expect(t, exitOK)
}

func TestBenchGivesKeysBackAtAHangUp(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("under nohup, bench ignores it too")
	}
	t.Parallel()
	s := startTestServer(t)
	held := func() int { return strings.Count(s.run("keys", "--json").expect(t, exitOK).stdout, `"key"`) }
	r := s.start("bench", "--held", "10", "--rate", "2", "--duration", "1m")
	eventually(t, "bench to hold its keys", func() bool { return held() >= 10 })
	r.signal(syscall.SIGHUP)
	r.wait()
	if n := held(); n != 0 {
		t.Errorf("%d keys stay held", n)
	}
}

func TestBenchFlags(t *testing.T) {
	for _, args := range [][]string{
		{"--in-flight", "0"}, {"--connections", "0"}, {"--key-size", "8"}, {"--keys", "-1"}, {"--duration", "0s"}, {"somewhere:5225"},
		{"--rate", "-1"}, {"--rate", "1", "--duration", "1s"}, {"--skewed"}, {"--held", "-1"}, {"--held", "1", "--duration", "4m"},
		{"--contended", "--keys", "5"},
	} {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			t.Parallel()
			run(t, nil, append([]string{"bench"}, args...)...).expect(t, exitUsage)
		})
	}
}
