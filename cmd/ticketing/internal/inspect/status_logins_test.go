package inspect

import (
	"strings"
	"testing"
	"time"

	"ticketing.internal/server/admin"
	"ticketing.internal/server/node/engine"
)

// nodesWithLogins returns three nodes that have started at 1, 2 and 3 o'clock. Each has one connection with the second
// secret. The newest login is at seat 2.
func nodesWithLogins() (nodes []nodeReport) {
	at := func(hour int) time.Time { return time.Date(2030, 1, 1, hour, 0, 0, 0, time.UTC) }
	for i, login := range []struct {
		name string
		hour int
	}{{"web", 5}, {"cron\x1b", 9}, {"shop", 7}} {
		secrets := []engine.StatusSecret{
			{Secret: 1, Since: at(i + 1)},
			{Secret: 2, Since: at(i + 1), Open: 1, Last: "a:1", LastName: login.name, LastAt: at(login.hour)},
		}
		members := []engine.StatusMember{{Seat: 1}, {Seat: 2}, {Seat: 3}}
		nodes = append(nodes, nodeReport{status: admin.Status{Seat: new(i + 1), Members: members, ClientSecrets: secrets}})
	}
	return nodes
}

func TestStatusShowsTheNewestLoginOfAllNodes(t *testing.T) {
	const want = `
SECRET  CONNECTIONS  RECORDED SINCE        LAST LOGIN            FROM  NAME
1       0            2030-01-01T03:00:00Z  none                  -     -
2       3            2030-01-01T03:00:00Z  2030-01-01T09:00:00Z  a:1   "cron\x1b"
`
	nodes := nodesWithLogins()
	if got := loginsText(append(nodes, nodes[1])); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestStatusNamesASeatWhoseLoginsAreMissing(t *testing.T) {
	for name, change := range map[string]func(nodes []nodeReport){
		"dead":             func(nodes []nodeReport) { nodes[1] = nodeReport{Error: "gone"} },
		"older release":    func(nodes []nodeReport) { nodes[1].status.ClientSecrets = nil },
		"other secrets":    func(nodes []nodeReport) { nodes[0].status.SecretsDifferFrom = []int{2} },
		"in other cluster": func(nodes []nodeReport) { nodes[1].status.Domain = "ff" },
	} {
		nodes := nodesWithLogins()
		change(nodes)
		got := loginsText(nodes)
		if !strings.Contains(got, "shop\nThe logins at seat 2 are missing") || strings.Count(got, "missing") != 1 {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}
