//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/wire"
)

func onceCommand() *command {
	var f lockFlags
	c := &command{
		name:    "once",
		args:    "[--window 50s] KEY -- CMD ARGS...",
		takes:   keyAndCommand,
		summary: "run CMD on one machine of all that start it at the same time",
		details: `For jobs that every machine starts, as cron does, and one shall run. Choose a window that is longer than the clocks of
the machines differ, and shorter than the time between two runs: 50s fits every line of cron. In the crontab of each machine
(cron finds few programs by their name, and has none of your shell's variables):

  TICKETING_ADDRS=10.0.0.1:5225
  TICKETING_TOKEN_FILE=/etc/ticketing/token
  PATH=/usr/local/bin:/usr/bin:/bin
  0 3 * * *  ticketing once nightly-report -- /usr/local/bin/report --all

The first machine takes KEY and runs CMD. The others find KEY taken, and end in silence with 0. KEY is not released: it
is free again when the window is over, so a machine whose clock is late finds it taken too.

CMD may run longer than the window. once does not keep the next run away: if two runs must not overlap, let CMD take a
lock of its own (ticketing help lock).

While no server leads, or a single server recovers from a crash, once asks again for a quarter of the window. Then it ends
with 69 or 75: perhaps no machine has run CMD. A single server recovers until the leases from before its restart have ended,
which can take longer than that: jobs that must not be left out need a cluster, or a longer window. When an answer is lost, it takes back what it may have
been granted, and asks again. If that is not possible, it ends with 76: perhaps no machine has run CMD.

CMD runs without a shell, in a process group of its own. Signals are passed on. It gets SIGKILL when ticketing once is
killed. Its environment has TICKETING_LOCK_KEY, TICKETING_LOCK_TOKEN and, for the end of the window, TICKETING_LOCK_DEADLINE.`,
		environ: clientEnviron(),
		exits: append([]string{"0 CMD has succeeded, or KEY was taken already (--taken changes that)",
			"... CMD's own, or 128 + n if signal n ended it"},
			"64 usage", "69 no server reachable, or none that leads, for a quarter of the window: perhaps no machine has run CMD",
			"75 the server refused for that long, or a signal came first: the same",
			"76 the outcome is unknown: perhaps no machine has run CMD", "77 authentication or certificate", "78 configuration",
			"126 CMD cannot be executed", "127 there is no CMD"),
		example: "ticketing once --verbose nightly-report -- echo 'this machine runs it'\nticketing once --verbose nightly-report -- echo 'this one finds it taken'",
	}
	c.flags.DurationVar(&f.lease, "window", 50*time.Second, "`duration` for which KEY stays taken, 1s to 250s")
	verbose := c.flags.Bool("verbose", false, "say so when KEY is taken already")
	taken := c.flags.Int("taken", exitOK, "exit `code` when KEY is taken already")
	again := c.flags.Bool("release-on-failure", false, "release KEY when CMD fails, so that the next machine that asks runs it")
	f.clientFlags.register(&c.flags)
	c.run = func(p *process, args []string) error {
		if f.lease < wire.MinLeaseMillis*time.Millisecond || f.lease > wire.MaxLeaseMillis*time.Millisecond {
			return usageError("--window %v: allowed: 1s to 250s", f.lease)
		}
		if *taken < 0 || *taken > 255 {
			return usageError("--taken %d: an exit code is 0 to 255", *taken)
		}
		f.limit = f.lease / 4
		r, err := takeForCommand(p, &f, args)
		switch code := exitCode(err); {
		case err == nil:
		case errors.Is(err, client.ErrIndeterminate):
			return fmt.Errorf("perhaps no machine has run the command: %w", err)
		case errors.Is(err, client.ErrTimeout):
			if *verbose {
				writeError(p.stderr, "once", fmt.Sprintf("not run here: %v", err))
			}
			return exitWith(*taken)
		case code == exitUnreachable || code == exitNotGranted:
			return withExit(code, fmt.Errorf("the command was not run here, and perhaps on no machine: %w", err))
		default:
			return err
		}
		r.free = true
		err = r.run()
		if err != nil && *again && time.Until(r.ticket.Deadline()) > 0 {
			if failed := r.ticket.Release(context.Background()); failed != nil {
				writeError(p.stderr, "once", failed.Error())
			}
		}
		return err
	}
	return c
}
