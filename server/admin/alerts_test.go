package admin

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	rulesFile     = "../../deploy/prometheus-rules.yaml"
	dashboardFile = "../../deploy/grafana.json"
)

func needPromtool(t *testing.T) string {
	t.Helper()
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("needs promtool, of Debian's package prometheus")
	}
	return promtool
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// Each alert comes when it should and says what it should, and a rolling restart raises none.
func TestAlertsWithPromtool(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds: go test without -short runs it")
	}
	promtool := needPromtool(t)
	readFile(t, rulesFile) // for the cache of go test, which does not see what promtool reads
	cases := ""
	for _, path := range []string{"testdata/alerts.yaml", "testdata/alerts-of-weeks.yaml"} {
		cases += readFile(t, path)
		if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", path).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}
	for _, alert := range regexp.MustCompile(`(?m)^ +- alert: (\w+)$`).FindAllStringSubmatch(readFile(t, rulesFile), -1) {
		if !regexp.MustCompile(`alertname: ` + alert[1] + `\n +eval_time: .*\n +exp_alerts:`).MatchString(cases) {
			t.Errorf("no case expects %s", alert[1])
		}
	}
}

// dashboardQueries are the expressions of deploy/grafana.json, by the titles of their panels.
func dashboardQueries(t *testing.T) map[string][]string {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(readFile(t, dashboardFile)), &dashboard); err != nil {
		t.Fatal(err)
	}
	queries := map[string][]string{}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries[panel.Title] = append(queries[panel.Title], target.Expr)
		}
	}
	if len(queries) == 0 {
		t.Fatal("the dashboard asks for nothing")
	}
	return queries
}

// What the rules and the dashboard ask for is measured, under this name.
func TestAlertsAndDashboardNameMetricsThatExist(t *testing.T) {
	known := map[string]bool{}
	for _, m := range slices.Concat(processMetrics, serverMetrics, raftMetrics) {
		known[m.name] = m.kind != "histogram"
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			known[m.name+suffix] = m.kind == "histogram"
		}
	}
	for _, path := range []string{rulesFile, dashboardFile} {
		names := regexp.MustCompile(`\b(ticketing|process)_\w+`).FindAllString(readFile(t, path), -1)
		if len(names) < 20 {
			t.Errorf("%s: only %d names of metrics were found", path, len(names))
		}
		for _, name := range names {
			if !known[name] {
				t.Errorf("%s asks for %s, which no server has", path, name)
			}
		}
	}
}

// Prometheus understands each query of the dashboard.
func TestDashboardQueriesWithPromtool(t *testing.T) {
	promtool := needPromtool(t)
	var rules strings.Builder
	rules.WriteString("groups:\n- name: dashboard\n  rules:\n")
	for title, queries := range dashboardQueries(t) {
		for i, query := range queries {
			query = strings.NewReplacer("$__rate_interval", "1m", "$job", "ticketing").Replace(query)
			if strings.Contains(query, "$") {
				t.Errorf("%s: a variable that the dashboard does not have: %s", title, query)
			}
			fmt.Fprintf(&rules, "  - {record: query, labels: {panel: %q, number: %q}, expr: %q}\n", title, fmt.Sprint(i), query)
		}
	}
	path := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(path, []byte(rules.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool, "check", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// A tile over a range keeps its last value when all nodes are dead. A timeline that is coloured by thresholds shows
// their ranges in place of its mapped values.
func TestDashboardShowsThePresentState(t *testing.T) {
	var dashboard struct {
		Panels []struct {
			Title, Type string
			Targets     []struct{ Instant, Range bool }
			FieldConfig struct {
				Defaults struct{ Color struct{ Mode string } }
			}
		}
	}
	if err := json.Unmarshal([]byte(readFile(t, dashboardFile)), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, panel := range dashboard.Panels {
		if panel.Type == "state-timeline" && panel.FieldConfig.Defaults.Color.Mode != "fixed" {
			t.Errorf("%s needs a fixed colour", panel.Title)
		}
		for _, target := range panel.Targets {
			if (panel.Type == "stat" || panel.Type == "bargauge") && (!target.Instant || target.Range) {
				t.Errorf("%s needs instant queries", panel.Title)
			}
		}
	}
}

// Grafana gives a tile without data the colour of its lowest threshold, unless a mapping says otherwise. Only "Serving"
// may be red then, because without any target nobody is known to serve.
func TestATileWithoutDataHasNoColour(t *testing.T) {
	type mapping struct {
		Type    string
		Options struct {
			Match  string
			Result struct{ Color string }
		}
	}
	var dashboard struct {
		Panels []struct {
			Title       string
			Options     struct{ ColorMode string }
			FieldConfig struct{ Defaults struct{ Mappings []mapping } }
		}
	}
	if err := json.Unmarshal([]byte(readFile(t, dashboardFile)), &dashboard); err != nil {
		t.Fatal(err)
	}
	clearsNull := func(m mapping) bool {
		return m.Type == "special" && m.Options.Match == "null" && m.Options.Result.Color == "transparent"
	}
	for _, panel := range dashboard.Panels {
		isColoured := panel.Options.ColorMode == "background" && panel.Title != "Serving"
		if isColoured && !slices.ContainsFunc(panel.FieldConfig.Defaults.Mappings, clearsNull) {
			t.Errorf("%s needs a mapping from null to a transparent colour", panel.Title)
		}
	}
}
