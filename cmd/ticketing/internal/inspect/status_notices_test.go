package inspect

import (
	"encoding/json"
	"strings"
	"testing"

	"ticketing.internal/server/admin"
)

func TestEachViewShowsAReplacementAndAShutdownOnce(t *testing.T) {
	const text = `{"mode": "cluster", "ready": true, "all_may_stop_until": "2030-01-01T00:10:00Z",
		"longest_lease_ms": 2000, "refounded_at": "2030-01-01T00:00:00Z",
		"replacement": {"seat": 2, "node_id": 4, "phase": "prepared"}}`
	var status admin.Status
	if err := json.Unmarshal([]byte(text), &status); err != nil {
		t.Fatal(err)
	}
	var cluster, one, several strings.Builder
	PrintCluster(&cluster, status, 0)
	printNode(&one, status, 0)
	printNodes(&several, []nodeReport{{Admin: "http://a", status: status}, {Admin: "http://b", status: status}}, 0)
	const replaced, stopping = "seat 2 by node 4: prepared", "all nodes may stop at once until 2030-01-01T00:10:00Z"
	for view, wanted := range map[string][]string{
		cluster.String(): {"replacement " + replaced, "stopping " + stopping, "serving yes", "at most 2s", "are gone"},
		one.String():     {"replacement " + replaced, "stopping " + stopping},
		several.String(): {"replacement: " + replaced, replaced, "stopping: http://a: " + stopping},
	} {
		for _, want := range wanted {
			if strings.Count(strings.Join(strings.Fields(view), " "), want) != 1 {
				t.Errorf("want %q once:\n%s", want, view)
			}
		}
	}
}

func TestOnlyAStarvedLeaderGetsTheAdviceToTransfer(t *testing.T) {
	for role, want := range map[string]string{
		"leader":     "no processor, and its clients waited: if that goes on, run `ticketing cluster transfer`",
		"standalone": "no processor, and its clients waited",
		"follower":   "no processor",
	} {
		got := notices(admin.Status{Role: role, LostMillis: 5000})
		if len(got) != 1 || !strings.HasSuffix(got[0].text, want) {
			t.Errorf("%s: %q, want the ending %q", role, got, want)
		}
	}
}

func TestSeveralNodesNameARefoundingAndARestartOnce(t *testing.T) {
	nodes := make([]nodeReport, 3)
	for i := range nodes {
		const status = `{"mode": "cluster", "now": "2030-01-01T00:10:00Z", "refounded_at": "2030-01-01T00:00:00Z",
			"replacement": {"seat": 2, "restart": true}}`
		if err := json.Unmarshal([]byte(status), &nodes[i].status); err != nil {
			t.Fatal(err)
		}
	}
	var view strings.Builder
	printNodes(&view, nodes, 0)
	for _, notice := range []string{
		"refounded at 2030-01-01T00:00:00Z: the locks from before are gone", "seat 2 restarted",
	} {
		if strings.Count(view.String(), notice) != 1 {
			t.Errorf("want one line with %q:\n%s", notice, &view)
		}
	}
}

func TestStatusNamesPlaintextClients(t *testing.T) {
	const text = `{"plaintext": {"open": 40}, "plaintext_clients": [{"name": "job\t\u001b[2J", "addr": "10.0.0.7:1"}]}`
	var status admin.Status
	if err := json.Unmarshal([]byte(text), &status); err != nil {
		t.Fatal(err)
	}
	var one, several strings.Builder
	printNode(&one, status, 0)
	printNodes(&several, []nodeReport{{Admin: "http://a", status: status}, {Admin: "http://b"}}, 0)
	for _, view := range []string{one.String(), several.String()} {
		if !strings.Contains(view, "without TLS: 40\n") || !strings.Contains(view, `10.0.0.7:1 "job\t\x1b[2J"`) {
			t.Errorf("it shows\n%s", view)
		}
	}
}

func TestACertificateThatExpiresIsANotice(t *testing.T) {
	status := admin.Status{CertificateDates: []string{"a.pem expires at noon"}}
	var cluster, one, several strings.Builder
	PrintCluster(&cluster, status, 0) // The diagnosis below this view has the note.
	printNode(&one, status, 0)
	printNodes(&several, []nodeReport{{Admin: "http://a", status: status}, {Admin: "http://b"}}, 0)
	for view, want := range map[string]int{cluster.String(): 0, one.String(): 1, several.String(): 1} {
		if strings.Count(view, "a.pem expires at noon: see docs/operation/runbook.md") != want {
			t.Errorf("want %d notices:\n%s", want, view)
		}
	}
}

func TestMarksAreReportedFromWhereAGroupIsRefused(t *testing.T) {
	s := admin.Status{}
	s.Limits.Marks = 2000
	for marks, want := range map[int]int{1799: 0, 1800: 1} {
		s.Marks = marks
		if got := reachedLimits(s); len(got) != want {
			t.Errorf("with %d marks: %q", marks, got)
		}
	}
}
