package clustercmd

import (
	"fmt"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/ticketing/internal/folder"
)

// GenTokenCommand returns the command `ticketing gen-token`.
func GenTokenCommand() *cli.Command {
	c := &cli.Command{
		Name:    "gen-token",
		Summary: "print a new random secret",
		Details: "Use it for TICKETING_TOKEN, TICKETING_ADMIN_TOKEN or TICKETING_CLUSTER_SECRET, and generate a " +
			"separate secret for each. The secret is 256 random bits in base64url, so it needs no quotes in a " +
			"shell or an environment file. It has nothing to do with fencing tokens.",
		Exits:   []string{"0 done"},
		Example: "(umask 077; ticketing gen-token > new-token)",
	}
	c.Run = func(p *cli.Process, args []string) error {
		_, err := fmt.Fprintln(p.Stdout, folder.NewSecret())
		return err
	}
	return c
}
