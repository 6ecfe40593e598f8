//go:build unix

package commands

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/admin"
)

// listedJobs returns the names in the output of `jobs --json`, with spaces between them.
func listedJobs(t *testing.T, o rig.Outcome) string {
	t.Helper()
	var list admin.Jobs
	if err := json.Unmarshal([]byte(o.Expect(t, exitOK).Stdout), &list); err != nil || list.Jobs == nil {
		t.Fatalf("%v: %+v", err, o)
	}
	var names []string
	for _, j := range list.Jobs {
		names = append(names, j.Name)
	}
	return strings.Join(names, " ")
}

func TestJobsTellsWhatRan(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	s.Run("jobs").Said(t, "no jobs", exitOK, "LAST RUN", "may be missing")

	s.ClientEnv = append(s.ClientEnv, "TICKETING_NAME=db1")
	s.Run(onceArgs("backup", "--", "true")...).Expect(t, exitOK)
	s.Run(onceArgs("--release-on-failure", "report", "--", "false")...).Expect(t, 1)
	o := s.Run("jobs").Expect(t, exitOK)
	table := regexp.MustCompile(`^JOB +LAST RUN +BEGAN +TOOK +CLIENT +ADDRESS +ROUND +LAST SUCCESS
"backup" +succeeded +\d+ s ago +\d+ s +"db1" +127\S+ +\S+Z +\d+ s ago
"report" +failed +\d+ s ago +- +"db1" +127\S+ +\S+Z +not known
$`)
	note := regexp.MustCompile(`^ticketing jobs: runs before 20\S+Z may be missing\n$`)
	if !table.MatchString(o.Stdout) || !note.MatchString(o.Stderr) {
		t.Errorf("the list is\n%s%s", o.Stdout, o.Stderr)
	}
	for prefix, want := range map[string]string{"": "backup report", "rep": "report", "port": ""} {
		if got := listedJobs(t, s.Run("jobs", "--json", "--prefix", prefix)); got != want {
			t.Errorf("--prefix %q lists %q", prefix, got)
		}
	}
	if got := s.Run("jobs", "--prefix", "port").Expect(t, exitOK).Stdout; strings.Count(got, "\n") != 1 {
		t.Errorf("a wrong prefix lists %s", got)
	}
}

func TestATeamListsItsOwnJobs(t *testing.T) {
	t.Parallel()
	s := startTestServer(t, teamSecrets, "TICKETING_ADMIN_TOKEN="+viewAdmin)
	for _, name := range []string{"search/index", "invoice-mail", "billing/backup"} {
		s.Run(onceArgs(name, "--", "true")...).Expect(t, exitOK)
	}
	for prefix, want := range map[string]string{"": "billing/backup invoice-mail", "search/": ""} {
		o := rig.Run(t, asBilling(s.ClientEnv), "jobs", "--json", "--prefix", prefix)
		if listedJobs(t, o) != want || o.Stderr != prefixesNote {
			t.Errorf("--prefix %q: %+v", prefix, o)
		}
	}
	operator := slices.Concat(s.ClientEnv, []string{"TICKETING_ADMIN_TOKEN=" + viewAdmin})
	if got := listedJobs(t, rig.Run(t, operator, "jobs", "--json")); got != "billing/backup invoice-mail search/index" {
		t.Errorf("the operator sees %q", got)
	}
	s.Run("jobs").Said(t, "a secret without prefixes", exitAuth, "TICKETING_ADMIN_TOKEN")
}

func TestJobsSaysNoMoreThanItsNodeKnows(t *testing.T) {
	t.Parallel()
	const statusAndJobs = `{"role": "follower", "why_not_ready": "no majority",
		"now": "2026-12-25T09:00:00Z", "since": "2026-12-25T04:00:00Z", "dropped": true,
		"jobs": [{"name": "backup", "last_success": {"outcome": "succeeded", "began": "2026-12-25T03:00:00Z"}}]}`
	o := rig.Run(t, nil, "jobs", "--admin", fakeAdmin(t, http.StatusOK, statusAndJobs))
	o.Said(t, "a follower", exitOK, "may be incomplete: no majority",
		"some jobs were dropped", "runs before 2026-12-25T04:00:00Z may be missing")
	if !regexp.MustCompile(`\n"backup" +not known +not known +- +not known +- +- +6 h ago\n$`).MatchString(o.Stdout) {
		t.Errorf("the list is\n%s", o.Stdout)
	}
}

func TestJobsCannotSteerATerminal(t *testing.T) {
	t.Parallel()
	const text = `"a\u001b[2J\u009b2J\u202e\nb"`
	body := fmt.Sprintf(`{"ready": true, "jobs": [{"name": %s,
		"last": {"outcome": %[1]s, "round": %[1]s, "name": %[1]s, "addr": %[1]s}}]}`, text)
	url := fakeAdmin(t, http.StatusOK, body)
	for _, asJSON := range []string{"--json=false", "--json"} {
		o := rig.Run(t, nil, "jobs", asJSON, "--admin", url).Expect(t, exitOK)
		if strings.ContainsAny(o.Stdout, "\x1b\u009b\u202e") || strings.Count(o.Stdout, `\u009b2J\u202e\nb`) != 5 {
			t.Errorf("with %s, it prints %q", asJSON, o.Stdout)
		}
	}
}

// The endpoints answer as a server of 0.16.0 does to an operator and to a team, and as a proxy that refuses the path.
func TestJobsNamesAServerThatIsTooOld(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		environ      []string
		prefixes     string
		status, exit int
		says         string
	}{
		{nil, "", http.StatusNotFound, exitUnreachable, "is too old to list jobs"},
		{asBilling(nil), "billing/", http.StatusForbidden, exitUnreachable, "is too old to list jobs"},
		{nil, "", http.StatusForbidden, exitAuth, "refuses: 403"},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Ticketing-Prefixes", c.prefixes)
			if r.URL.Path != "/status" {
				w.WriteHeader(c.status)
			}
			fmt.Fprint(w, `{"ready": true}`)
		}))
		t.Cleanup(s.Close)
		rig.Run(t, c.environ, "jobs", "--admin", s.URL).Said(t, fmt.Sprint(c.status), c.exit, s.URL+" "+c.says)
	}
}
