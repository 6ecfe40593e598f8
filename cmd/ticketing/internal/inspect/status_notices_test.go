package inspect

import (
	"encoding/json"
	"strings"
	"testing"
)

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
	for _, notice := range []string{"refounded at 2030-01-01T00:00:00Z", "seat 2 restarted"} {
		if strings.Count(view.String(), notice) != 1 {
			t.Errorf("want one line with %q:\n%s", notice, &view)
		}
	}
}
