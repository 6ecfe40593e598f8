package inspect

import (
	"fmt"
	"slices"
	"time"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/server/node/engine"
)

// loginsText returns a table of the last login with each client secret at any of the nodes, and names the seats whose
// logins it lacks. It is empty unless there are several secrets. The table is never shortened to fit a terminal.
func loginsText(nodes []nodeReport) string {
	best := bestInformed(nodes).status
	secrets := slices.Clone(best.ClientSecrets)
	if len(secrets) == 0 {
		return ""
	}
	counted := map[any]bool{cli.Known(best.Seat): true} // Two endpoints may lead to one node.
	for _, n := range nodes {
		s := &n.status
		// The same number must mean the same secret. Nodes do not compare the order of their secrets.
		sameSecrets := len(s.ClientSecrets) == len(secrets) && s.Domain == best.Domain &&
			s.Seat != nil && !slices.Contains(best.SecretsDifferFrom, *s.Seat)
		if sameSecrets && !counted[*s.Seat] {
			counted[*s.Seat] = true
			for i := range secrets {
				addLogins(&secrets[i], s.ClientSecrets[i])
			}
		}
	}

	text := "\n" + loginsGrid(secrets).Text(0)
	for _, m := range best.Members {
		if !counted[m.Seat] {
			counted[m.Seat] = true // A seat has two members during a replacement.
			text += fmt.Sprintf("The logins at seat %d are missing: it was not asked, does not answer, "+
				"has other secrets, or runs an older release.\n", m.Seat)
		}
	}
	return text
}

// addLogins adds what another node knows of a secret to sum. The sum is complete only from the later start on.
func addLogins(sum *engine.StatusSecret, other engine.StatusSecret) {
	sum.Open += other.Open
	if other.Since.After(sum.Since) {
		sum.Since = other.Since
	}
	if other.LastAt.After(sum.LastAt) {
		sum.Last, sum.LastName, sum.LastAt = other.Last, other.LastName, other.LastAt
	}
}

func loginsGrid(secrets []engine.StatusSecret) *cli.Grid {
	g := new(cli.Grid)
	g.Add("SECRET", "CONNECTIONS", "RECORDED SINCE", "LAST LOGIN", "FROM", "NAME")
	for _, s := range secrets {
		last := "none"
		if !s.LastAt.IsZero() {
			last = s.LastAt.UTC().Format(time.RFC3339)
		}
		g.Add(s.Secret, s.Open, s.Since.UTC().Format(time.RFC3339), last, cli.Plain(s.Last), cli.Plain(s.LastName))
	}
	return g
}
