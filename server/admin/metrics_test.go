package admin

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/reference"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

// busySource has something to say in each metric.
func busySource() *quietSource {
	s := &quietSource{process: Process{
		Version: `1 "x"`, Started: time.UnixMilli(testsBegin), StateFree: 1 << 30, CPU: 1500 * time.Millisecond, Resident: 1 << 24, Own: 1 << 22, Virtual: 1 << 30, OpenFiles: 9, MaxFiles: 1024,
		Certificates: []Certificate{{"client", 90 * time.Second, time.Hour}, {"peer", -time.Second, time.Minute}},
		Authorities:  []Authority{{Certificate{"peer", time.Minute, time.Hour}, "Our \"CA\"\x01\u202e", "00ff"}},
	}}
	s.jobs.Jobs = []lock.Job{{Name: oddJobName, LastSuccess: lock.Run{Began: testsBegin}}}
	m := &s.metrics
	m.Domain, m.SessionsOf, m.Recovery = "00ff", []int{1, 2, 3}, second/4
	m.Locks.Replies.Busy[wire.BusyNotLeader], m.Locks.Grants = 7, 1_000_000
	m.Locks.Waits.Add(60_000)
	m.Locks.Waits.AddMany(2*3600*second, 2)
	m.Raft = &engine.RaftMetrics{
		Role: "leader", Leads: true, StopTurn: 2, FailuresTolerated: 1, Peers: []engine.PeerMetrics{{Seat: 2, Lag: 5}, {Seat: 3, Silent: second / 2}},
	}
	m.Raft.SecretsDifferFrom = []int{3}
	m.Plaintext = &nodestatus.Plaintext{Open: 2, Logins: 5}
	return s
}

// The format, byte by byte, where it has something to get wrong.
func TestMetricsText(t *testing.T) {
	w := get(newTestAdmin(t, busySource(), nil), "GET", "/metrics")
	if kind := w.Header().Get("Content-Type"); kind != "text/plain; version=0.0.4; charset=utf-8" {
		t.Errorf("it is %s", kind)
	}
	for _, want := range []string{
		`ticketing_build_info{version="1 \"x\"",go_version="go`,
		"# HELP ticketing_ready 1 while /readyz says that clients are served, else 0\n# TYPE ticketing_ready gauge\nticketing_ready 1\n",
		"\nticketing_not_ready 0\n",
		"ticketing_tls_certificate_expiry_seconds{port=\"client\"} 90\nticketing_tls_certificate_expiry_seconds{port=\"peer\"} -1\n",
		"ticketing_tls_certificate_lifetime_seconds{port=\"client\"} 3600\n",
		`ticketing_tls_ca_expiry_seconds{port="peer",ca="Our \"CA\"",fingerprint="00ff"} 60` + "\n",
		`ticketing_tls_ca_lifetime_seconds{port="peer",ca="Our \"CA\"",fingerprint="00ff"} 3600` + "\n",
		"ticketing_sessions{secret=\"revoked\"} 1\nticketing_sessions{secret=\"1\"} 2\nticketing_sessions{secret=\"2\"} 3\n",
		"ticketing_replies_total{op=\"granted\"} 0\n",
		"ticketing_replies_total{op=\"busy\",code=\"not_leader\"} 7\n",
		"ticketing_grants_total 1000000\n",
		"ticketing_plaintext_connections 2\n",
		"ticketing_plaintext_logins_total 5\n",
		"ticketing_recovery_remaining_seconds 0.25\n",
		"ticketing_wait_seconds_bucket{le=\"5e-05\"} 0\nticketing_wait_seconds_bucket{le=\"0.0001\"} 1\n",
		"ticketing_wait_seconds_bucket{le=\"26.2144\"} 1\nticketing_wait_seconds_bucket{le=\"60\"} 1\n",
		"ticketing_wait_seconds_bucket{le=\"3600\"} 1\nticketing_wait_seconds_bucket{le=\"+Inf\"} 3\nticketing_wait_seconds_sum 14400.00006\nticketing_wait_seconds_count 3\n",
		"ticketing_raft_role{role=\"leader\"} 1\nticketing_raft_role{role=\"follower\"} 0\n",
		"ticketing_raft_peer_lag{seat=\"2\"} 5\nticketing_raft_peer_lag{seat=\"3\"} 0\n",
		"ticketing_raft_peer_silent_seconds{seat=\"3\"} 0.5\n",
		"ticketing_stop_turn{seat=\"2\"} 1\n",
	} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("there is no\n%s", want)
		}
	}
	if t.Failed() {
		t.Logf("in\n%s", w.Body)
	}
}

func families(text string) (names []string) {
	for _, header := range regexp.MustCompile(`(?m)^# TYPE (\S+) `).FindAllStringSubmatch(text, -1) {
		names = append(names, header[1])
	}
	return names
}

// Each metric has a sample in a cluster; a single server has none of Raft, and a stuck one none of its engine.
func TestMetricsByServer(t *testing.T) {
	of := func(tables ...[]metric) (names []string) {
		for _, m := range slices.Concat(tables...) {
			names = append(names, m.name)
		}
		return names
	}
	source := busySource()
	source.metrics.Refusing = []engine.LimitMetrics{{Of: "held_keys"}}
	a := newTestAdmin(t, source, nil)
	expect := func(what string, want []string) {
		t.Helper()
		if got := families(get(a, "GET", "/metrics").Body.String()); !slices.Equal(got, want) {
			t.Errorf("%s has %s, want %s", what, got, want)
		}
	}
	expect("a leader", of(processMetrics, serverMetrics, raftMetrics))
	source.metrics.Raft = nil
	expect("a single server", of(processMetrics, serverMetrics))
	source.stuck.Store(true)
	source.whyNot = engine.NotReady{Code: nodestatus.NotReadyStuck}
	expect("a stuck server", of(processMetrics))
	if text := get(a, "GET", "/metrics").Body.String(); !strings.Contains(text, "\nticketing_ready 0\n") || !strings.Contains(text, "\nticketing_not_ready{reason=\"stuck\"} 1\n") || !strings.Contains(text, "# The engine does not answer") {
		t.Errorf("a stuck server does not say so: %s", text)
	}
}

// docs/reference/reference.md has the same table.
func TestMetricsAreDocumented(t *testing.T) {
	var want strings.Builder
	for _, m := range slices.Concat(processMetrics, serverMetrics, raftMetrics) {
		name := m.name
		if m.labels != "" {
			name += "{" + m.labels + "}"
		}
		fmt.Fprintf(&want, "| `%s` | %s | %s |\n", name, m.kind, m.help)
	}
	reference.CheckTable(t, "| metric | type | meaning |\n|---|---|---|\n", want.String())
}

// The kinds come from the code. What each means is written on the page.
func TestEventsAreDocumented(t *testing.T) {
	const head = "| kind | says |\n|---|---|\n"
	rows := ""
	for _, kind := range engine.EventKinds() {
		name := "`" + kind + "`"
		rows += fmt.Sprintf("| %s | %s |\n", name, reference.Meaning(t, head, name))
	}
	reference.CheckTable(t, head, rows)
}

// What Prometheus itself says of the answer.
func TestMetricsWithPromtool(t *testing.T) {
	promtool := needPromtool(t)
	source := busySource()
	a := newTestAdmin(t, source, nil)
	for _, stuck := range []bool{false, true} {
		source.stuck.Store(stuck)
		check := exec.CommandContext(t.Context(), promtool, "check", "metrics")
		check.Stdin = bytes.NewReader(get(a, "GET", "/metrics").Body.Bytes())
		if out, err := check.CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("stuck: %v: %v\n%s", stuck, err, out)
		}
	}
}

// Readers who take nothing hold up neither the probes nor other readers.
func TestSlowReadersOfMetrics(t *testing.T) {
	a := startTestAdmin(t, busySource())
	for range 200 {
		c := dialAdmin(t, a)
		c.(*net.TCPConn).SetReadBuffer(1)
		io.WriteString(c, "GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
	}
	for _, path := range []string{"/livez", "/metrics", "/status"} {
		if code := ask(dialAdmin(t, a), path); code != 200 {
			t.Errorf("%s: %d", path, code)
		}
	}
}

// A million keys are held for ten years, each for 250 s at a time. Nanoseconds overflow 63 bits after three hours.
func TestSumsKeepGrowingForTenYears(t *testing.T) {
	source := busySource()
	holds := &source.metrics.Locks.Holds
	for range 3650 * 86400 / 250 {
		before := holds.Seconds()
		holds.AddMany(250*second, 1_000_000)
		if holds.Seconds() <= before {
			t.Fatalf("the sum goes from %v s to %v s", before, holds.Seconds())
		}
	}
	for range 1000 { // Short holds still count beside so large a sum.
		holds.Add(second / 1000)
	}
	_, rest, _ := strings.Cut(get(newTestAdmin(t, source, nil), "GET", "/metrics").Body.String(), "hold_seconds_sum ")
	var got float64
	if _, err := fmt.Sscan(rest, &got); err != nil || math.Round(got) != 3650*86400*1e6+1 {
		t.Errorf("the sum is %f s (%v)", got, err)
	}
}
