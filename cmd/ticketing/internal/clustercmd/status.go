package clustercmd

import (
	"context"
	"errors"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/ticketing/internal/diagnosis"
	"ticketing.internal/cmd/ticketing/internal/inspect"
	"ticketing.internal/server/admin"
	"ticketing.internal/server/control"
)

const statusDetails = `Asks all nodes at once, with the cluster secret, and dials their client ports. It prints a
verdict, the nodes as the cluster leader sees them, and a paragraph for each node that has a fault: what was seen, by
whom, and what to do. It waits about 3 s for a node that is silent, and up to --timeout for a cluster leader.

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
		survey, err := surveyCluster(ctx, p, client, *c.Flags.Lookup("peer").Value.(*cli.ListFlag))
		if err != nil {
			return err
		}
		leader, found := survey.Leader(), diagnosis.Diagnose(survey)
		if err := printDiagnosis(p, leader, &found, *asJSON); err != nil {
			return err
		}
		switch {
		case leader == nil && survey.WasRefused():
			return cli.WithExit(cli.ExitAuth, errors.New("no cluster leader was found, and a node refuses access"))
		case leader == nil:
			return cli.WithExit(cli.ExitUnreachable, errors.New("no cluster leader was found"))
		case *healthy && !found.Healthy():
			return cli.ExitWith(cli.ExitNegative)
		}
		return nil
	})
}

// printDiagnosis prints the verdict, the table of the leader, which may be nil, and the findings.
func printDiagnosis(p *cli.Process, leader *admin.Status, found *diagnosis.Diagnosis, asJSON bool) error {
	if asJSON {
		return cli.WriteJSON(p.Stdout, struct {
			*admin.Status
			Diagnosis *diagnosis.Diagnosis `json:"diagnosis"`
		}{leader, found})
	}
	err := p.Print(found.Headline())
	if leader != nil {
		width, _ := cli.TerminalSize(p.Stdout)
		err = errors.Join(err, p.Print("\n"), inspect.PrintCluster(p.Stdout, *leader, width))
	}
	return errors.Join(err, p.Print(found.Paragraphs()))
}
