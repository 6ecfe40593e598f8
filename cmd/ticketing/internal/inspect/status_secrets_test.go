package inspect

import (
	"strings"
	"testing"

	"ticketing.internal/server/admin"
)

func TestEachViewNamesSeatsWithDifferentSecretsOnce(t *testing.T) {
	var nodes []nodeReport
	for i, others := range [][]int{{3}, {3}, {1, 2}} {
		status := admin.Status{Mode: "cluster", Seat: new(i + 1), SecretsDifferFrom: others}
		nodes = append(nodes, nodeReport{status: status})
	}
	var one, all strings.Builder
	printNode(&one, nodes[2].status, 0)
	printNodes(&all, nodes, 0)
	for _, view := range []string{one.String(), all.String()} {
		for _, seats := range []string{"seats 1 and 3", "seats 2 and 3"} {
			if strings.Count(view, seats+" accept different client secrets") != 1 {
				t.Errorf("want one line about %s:\n%s", seats, view)
			}
		}
	}
}
