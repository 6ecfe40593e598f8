package admin

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The alert of the manual fires when a job has not succeeded, and not because nodes have forgotten a success.
func TestTheManualsAlertOnAJob(t *testing.T) {
	promtool := needPromtool(t)
	_, section, _ := strings.Cut(readFile(t, "../../docs/guides/jobs.md"), "\n## Alert on the last success\n")
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(section)
	if block == nil {
		t.Fatal(`docs/guides/jobs.md has no rule file under "Alert on the last success"`)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{"rules.yaml": block[1], "cases.yaml": readFile(t, "testdata/job.yaml")} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check := exec.CommandContext(t.Context(), promtool, "test", "rules", filepath.Join(dir, "cases.yaml"))
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
