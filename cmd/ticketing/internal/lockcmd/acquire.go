package lockcmd

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/ticketing/internal/connect"
)

// AcquireCommand returns the command `ticketing acquire`.
func AcquireCommand() *cli.Command {
	var f lockFlags
	c := &cli.Command{
		Name:    "acquire",
		Args:    "[--wait 10s] [--lease 60s] KEY",
		Takes:   1,
		Summary: "acquire KEY, and print the token and owner that release it",
		Details: `The lock stays held after this command exits, until you release it or its lease ends. Pass the
fencing token to the resource that the lock protects, so that the resource can reject a holder whose lease has expired.
To hold a lock for the duration of one command, ticketing lock is simpler.`,
		Environ: connect.ClientEnviron(),
		Exits:   append([]string{"0 granted"}, connect.ClientExits()...),
		Example: "out=$(ticketing acquire --wait 5s --lease 30s order-1234) || exit\neval \"$out\"\nticketing release --owner $owner --token $token order-1234",
	}
	f.register(&c.Flags)
	asJSON := c.Flags.Bool("json", false, "print JSON")
	c.Run = func(p *cli.Process, args []string) error {
		key := args[0]
		f.leaseGiven = c.Given("lease")
		exit := p.WatchControlC("acquire")
		ctx := cli.Interruptible(syscall.SIGHUP)
		ticket, err := f.acquire(ctx, p, c.Name, key)
		if err != nil {
			return exit(err)
		}
		if *asJSON {
			err = cli.WriteJSON(p.Stdout, grant{key, fmt.Sprint(ticket.Token()), fmt.Sprint(ticket.Owner()), ticket.Deadline().UTC()})
		} else {
			_, err = fmt.Fprintf(p.Stdout, "token=%d owner=%d\n", ticket.Token(), ticket.Owner())
		}
		if err != nil {
			// Nobody has seen the token, so nobody could release the lock.
			ticket.Release(context.Background())
			return cli.WithExit(cli.ExitNegative,
				fmt.Errorf("printing the token, and so the lock was released: %w", err))
		}
		return nil
	}
	return c
}

// grant is what acquire prints. Numbers are strings, because many JSON readers cannot hold 64 bits exactly.
type grant struct {
	Key      string    `json:"key"`
	Token    string    `json:"token"`
	Owner    string    `json:"owner"`
	Deadline time.Time `json:"deadline"`
}
