package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/cmd/ticketing/internal/diagnosis"
	"ticketing.internal/cmd/ticketing/internal/inspect"
	"ticketing.internal/server/admin"
	"ticketing.internal/server/control"
)

const statusDetails = `Asks all nodes at once, with the cluster secret, and logs in as a client. It prints a
verdict, the nodes as the cluster leader sees them, and a paragraph for each node that has a fault: what was seen, by
whom, and what to do. It waits about 3 s for a node that is silent, and up to --timeout for a cluster leader.

The login at each client port takes no lock. It uses TICKETING_TOKEN, TICKETING_TLS_CA and the other settings of a
client. If this machine lacks them, a note says that clients were not tested, which is no failure.

In scripts and monitors, use --healthy. To ask only the admin ports, use ticketing status.`

// StatusCommand returns the command `ticketing cluster status`.
func StatusCommand() *cli.Command {
	c := &cli.Command{
		Name:    "cluster status",
		Args:    "[--healthy]",
		Summary: "show the health of a cluster, what is wrong, and what to do",
		Details: statusDetails,
		Exits: []string{
			"0 the cluster leader answers", "1 with --healthy: it answers, but the cluster is not healthy", wrongUsage,
		},
		Example: "ticketing cluster status",
	}
	asJSON := c.Flags.Bool("json", false, "print JSON: the cluster leader's /status, and the diagnosis")
	healthy := c.Flags.Bool("healthy", false, "exit with 1 unless every node answers and is ready, and has no fault")
	return asksCluster(c, func(ctx context.Context, p *cli.Process, client *control.Client) error {
		survey := surveyCluster(ctx, p.Env(), client, *c.Flags.Lookup("peer").Value.(*cli.ListFlag))
		leader, found := survey.Leader(), diagnosis.Diagnose(survey)
		if err := printDiagnosis(p, leader, &found, *asJSON); err != nil {
			return err
		}
		switch {
		case leader == nil && survey.WasRefused():
			return cli.WithExit(cli.ExitAuth, errors.New("no cluster leader was found, and a node refuses access"))
		case leader == nil:
			return cli.WithExit(cli.ExitUnreachable, errors.New("no cluster leader was found"))
		case *healthy && found.Verdict != "healthy":
			return cli.ExitWith(cli.ExitNegative)
		}
		return nil
	})
}

// surveyCluster observes the cluster at the addresses of --peer or of the environment.
func surveyCluster(
	ctx context.Context, env auth.Environment, client *control.Client, flagged cli.ListFlag,
) *diagnosis.Survey {
	peers, _ := peerAddresses(env, flagged) // The client was made from them.
	s := &surveyor{client: client, probe: inspect.NewProbe(env)}
	if list := auth.CleanValue(env["TICKETING_ADDRS"]); list != "" {
		addrs, err := auth.ParseAddresses(list, "5225")
		s.ClientAddrs, s.MalformedAddrs = addrs, err != nil
	}
	s.UsesNodes = auth.CleanValue(env[nodes.Variable]) != ""
	s.UsesTLS = auth.CleanPath(env["TICKETING_PEER_TLS_CERT"]) != ""
	s.SecretVariable = "TICKETING_CLUSTER_SECRET"
	if auth.CleanPath(env["TICKETING_CLUSTER_SECRET_FILE"]) != "" {
		s.SecretVariable += "_FILE"
	}
	if s.UsesNodes && len(flagged) == 0 {
		s.List = peers
	}
	s.run(ctx, peers)
	leader := cmp.Or(s.Leader(), new(admin.Status))
	for _, r := range s.Reports { // Only a member itself knows its version and its disk.
		if i := slices.IndexFunc(leader.Members, r.IsFrom); i >= 0 {
			leader.Members[i].Version, leader.Members[i].DiskFailing = &r.Status.Version, new(r.Status.DiskFailing())
		}
	}
	return &s.Survey
}

// printDiagnosis prints the verdict, the table of the leader, which may be nil, and the findings.
func printDiagnosis(p *cli.Process, leader *admin.Status, found *diagnosis.Diagnosis, asJSON bool) error {
	if asJSON {
		return cli.WriteJSON(p.Stdout, struct {
			*admin.Status
			Diagnosis *diagnosis.Diagnosis `json:"diagnosis"`
		}{leader, found})
	}
	var table strings.Builder
	if leader != nil {
		width, _ := cli.TerminalSize(p.Stdout)
		table.WriteString("\n")
		inspect.PrintCluster(&table, *leader, width) // A Builder never fails.
	}
	return p.Print(found.Text(table.String()))
}
