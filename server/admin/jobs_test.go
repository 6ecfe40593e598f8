package admin

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/server/config"
	"ticketing.internal/wire"
)

const (
	asAdmin = "Authorization: Bearer secret"
	// oddJobName has what Prometheus escapes, and what only Go would escape.
	oddJobName = "a\"b\\n}\u00a0\u009b\u202e\U000e0001ä"
	someNight  = 1798167600_000 // This is 2026-12-25T03:00:00Z, in unix ms.
)

// jobsSource knows a job that has failed after a success, and one of which it has only the mark.
func jobsSource() *quietSource {
	client := lock.Client{Name: "db1[7]", Addr: "10.0.0.9:4000"}
	success := lock.Run{
		Outcome: lock.Succeeded, Round: "2026-12-25T03:00:00Z", Client: client,
		Began: someNight, Ended: someNight + 61_500,
	}
	failure := lock.Run{Outcome: lock.Failed, Round: "2026-12-26T03:00:00Z", Began: someNight + 86400_000}
	mark := lock.Run{Outcome: lock.Succeeded, Round: success.Round, Began: someNight}
	return &quietSource{jobs: lock.JobList{Since: someNight - 1000, Dropped: true, Jobs: []lock.Job{
		{Name: "search/index", LastSuccess: mark},
		{Name: "billing/backup", Last: failure, LastSuccess: success},
	}}}
}

func TestJobsLeaveOutWhatIsNotKnown(t *testing.T) {
	source := jobsSource()
	want := `{"now": "` + source.Wall().UTC().Format(time.RFC3339Nano) + `",
		"since": "2026-12-25T02:59:59Z", "dropped": true, "jobs": [
		{"name": "billing/backup",
			"last": {"outcome": "failed", "round": "2026-12-26T03:00:00Z", "began": "2026-12-26T03:00:00Z"},
			"last_success": {"outcome": "succeeded", "round": "2026-12-25T03:00:00Z", "began": "2026-12-25T03:00:00Z",
				"ended": "2026-12-25T03:01:01.5Z", "name": "db1[7]", "addr": "10.0.0.9:4000"}},
		{"name": "search/index",
			"last_success": {"outcome": "succeeded", "round": "2026-12-25T03:00:00Z", "began": "2026-12-25T03:00:00Z"}}
	]}`
	want = strings.Join(strings.Fields(want), "") + "\n"
	if got := get(newTestAdmin(t, source, nil), "GET", "/jobs").Body.String(); got != want {
		t.Errorf("the answer is\n%swant\n%s", got, want)
	}
	if got := get(newTestAdmin(t, &quietSource{}, nil), "GET", "/jobs").Body; !strings.Contains(got.String(), `:[]`) {
		t.Errorf("without jobs, the answer has no list: %s", got)
	}
}

func TestAStuckServerShowsNoJobs(t *testing.T) {
	source := jobsSource()
	source.stuck.Store(true)
	if w := get(newTestAdmin(t, source, nil), "GET", "/jobs"); w.Code != http.StatusServiceUnavailable {
		t.Errorf("the answer is %d: %s", w.Code, w.Body)
	}
}

func TestWhoSeesTheNamesOfJobs(t *testing.T) {
	const all, nobody = "billing/backup search/index", "Accept: */*"
	for _, c := range []struct {
		secret       config.Secret
		isAnonymous  bool
		path, header string
		want         string
	}{
		{"secret", false, "/jobs", asAdmin, all},
		{"secret", false, "/jobs", asBilling, "billing/backup"},
		{"secret", false, "/jobs", asSearch, "search/index"},
		{"secret", true, "/jobs", nobody, ""},
		{"secret", false, "/metrics", asAdmin, all},
		{"secret", false, "/metrics", asBilling, ""},
		{"secret", true, "/metrics", asAdmin, all},
		{"secret", true, "/metrics", asBilling, ""},
		{"secret", true, "/metrics", "Authorization: Bearer retired", ""},
		{"secret", true, "/metrics", nobody, ""},
		{"", false, "/metrics", nobody, all},
		{"", false, "/metrics", "Host: lock1:5425", ""},
		{"", true, "/metrics", nobody, ""},
		{"", true, "/metrics", "Host: lock1:5425", ""},
	} {
		a := newTeamAdmin(jobsSource())
		a.SetToken(c.secret)
		a.openMetrics = c.isAnonymous
		body := get(a, "GET", c.path, c.header).Body.String()
		for name := range strings.FieldsSeq(all) {
			if isShown := strings.Contains(body, name); isShown != strings.Contains(c.want, name) {
				t.Errorf("%+v: %s is shown: %v", c, name, isShown)
			}
		}
	}
}

func TestATeamPausesAfterALookAtItsJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTeamAdmin(jobsSource())
		for header, want := range map[string]time.Duration{asBilling: teamPause, asAdmin: 0} {
			began := time.Now()
			if get(a, "GET", "/jobs", header); time.Since(began) != want {
				t.Errorf("a look with %s takes %v", header, time.Since(began))
			}
		}
	})
}

func TestTheMetricOfTheLastSuccess(t *testing.T) {
	if !wire.ValidKey([]byte(oddJobName)) {
		t.Fatalf("%q is no key", oddJobName)
	}
	source, run := jobsSource(), lock.Run{Began: someNight}
	source.jobs.Jobs = append(source.jobs.Jobs,
		lock.Job{Name: "without-success", Last: run},
		lock.Job{Name: "on-trial", LastSuccess: run, IsOnTrial: true},
		lock.Job{Name: oddJobName, LastSuccess: run},
	)
	text := get(newTestAdmin(t, source, nil), "GET", "/metrics").Body.String()
	var got string
	for _, m := range regexp.MustCompile(`(?m)^ticketing_job_last_success_\w+(.*\n)`).FindAllStringSubmatch(text, -1) {
		got += m[1]
	}
	want := fmt.Sprintln(`{name="search/index"}`, someNight/1000) +
		fmt.Sprintln(`{name="billing/backup"}`, someNight/1000+61) +
		fmt.Sprintln(`{name="a\"b\\n}`+"\u00a0\u009b\u202e\U000e0001ä"+`"}`, someNight/1000)
	if got != want {
		t.Errorf("the samples are\n%qwant\n%q", got, want)
	}
}
