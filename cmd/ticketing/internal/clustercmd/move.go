package clustercmd

// `cluster replace --seat SEAT` without an address moves the seat to the waiting node at its host in TICKETING_NODES.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/server/admin"
	"ticketing.internal/server/control"
)

const (
	movePoll = 500 * time.Millisecond
	// moveHintAfter is how many polls find no new node before the command says what to check.
	moveHintAfter = 30
	// givenUpAfter is how many polls in a row must find no replacement. A new leader may not have applied it yet.
	givenUpAfter = 4
	// silentAfterMillis is when a node counts as silent, as it does in the alerts.
	silentAfterMillis = 2000
)

// seatMove is the move of a seat to another peer address.
type seatMove struct {
	Seat     int    `json:"seat"`
	PeerAddr string `json:"peer_addr"`

	client         *control.Client
	valid, timeout time.Duration // valid limits the replacement, and timeout limits each request.
}

// run prepares the replacement unless an earlier run has, and waits until the new node has the seat.
func (m *seatMove) run(ctx context.Context, p *cli.Process, asJSON bool) error {
	list, err := nodes.FromEnv(p.Env())
	switch {
	case err != nil:
		return cli.WithExit(cli.ExitConfig, err)
	case list == nil:
		return cli.UsageError("--seat (1 to 5) and --peer-addr are required. With %s, as after loading "+
			"operator.env, --seat is enough", nodes.Variable)
	case m.Seat == 0:
		return cli.UsageError("--seat (1 to %d) is required", len(list))
	case m.Seat > len(list):
		return cli.UsageError("--seat %d: %s has the seats 1 to %d", m.Seat, nodes.Variable, len(list))
	}
	m.PeerAddr = list[m.Seat-1].Peer
	status, err := m.status(ctx)
	if err != nil {
		return err
	}
	result := fmt.Sprintf("seat %d is at %s already: nothing was changed. To move it, put the new host in "+
		"that place of this command's TICKETING_NODES", m.Seat, m.PeerAddr)
	if m.isDone(status) && !m.answers(status) { // A script must not go on to restart the other nodes.
		return cli.WithExit(cli.ExitNegative, fmt.Errorf("%s. The node there does not answer", result))
	}
	if !m.isDone(status) {
		if !m.isUnderWay(status) {
			if _, err := m.client.Prepare(ctx, m.Seat, m.PeerAddr, m.valid); err != nil {
				return err
			}
		}
		if err := m.await(p); err != nil {
			return err
		}
		result = fmt.Sprintf("the node at %s has joined, and has seat %d. Now restart the other nodes, so that they "+
			"have the new list, and disable the old machine's service", m.PeerAddr, m.Seat)
	}
	if asJSON {
		return cli.WriteJSON(p.Stdout, m)
	}
	return tell(p, result, nil)
}

// await returns when the new node has the seat, or the cluster has given the replacement up.
func (m *seatMove) await(p *cli.Process) error {
	const check = "On the new machine, `ticketing cluster status` says why"
	fmt.Fprintf(p.Stderr, "waiting for the node at %s to take seat %d\n", m.PeerAddr, m.Seat)
	ctx := cli.Interruptible()
	for polls, missing := 1, 0; missing < givenUpAfter; polls++ {
		select {
		case <-ctx.Done():
		case <-time.After(movePoll):
		}
		status, err := m.status(ctx)
		switch {
		case err != nil:
			return cli.WithExit(cli.ExitIndeterminate, fmt.Errorf("%w\nThe node may still join. To wait again, "+
				"repeat this command. To cancel the move, run `ticketing cluster abort`", err))
		case m.isDone(status):
			return nil
		case m.isUnderWay(status):
			missing = 0
		default:
			missing++
		}
		if polls == moveHintAfter {
			fmt.Fprintf(p.Stderr, "the node has not joined yet. %s. If an earlier run of this command named another "+
				"address, run `ticketing cluster abort`, and repeat this command\n", check)
		}
	}
	return cli.WithExit(cli.ExitNegative, fmt.Errorf("the node at %s has not joined, and the replacement has expired "+
		"or was given up, as when another node restarts. %s. Then repeat this command", m.PeerAddr, check))
}

func (m *seatMove) status(ctx context.Context) (*admin.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	data, err := m.client.Status(ctx)
	if err != nil {
		return nil, err
	}
	status := new(admin.Status)
	if err := json.Unmarshal(data, status); err != nil {
		return nil, fmt.Errorf("the answer of the leader: %w", err)
	}
	return status, nil
}

// isUnderWay reports whether the seat is being given to another machine.
func (m *seatMove) isUnderWay(s *admin.Status) bool {
	return s.Replacement != nil && s.Replacement.Seat == m.Seat && !s.Replacement.Restart
}

// answers reports whether the seat's node is the cluster leader, which s is from, or has lately answered it.
func (m *seatMove) answers(s *admin.Status) bool {
	for _, member := range s.Members {
		heard := member.LastHeardMs != nil && *member.LastHeardMs < silentAfterMillis
		if member.Seat == m.Seat && (heard || s.Seat != nil && *s.Seat == m.Seat) {
			return true
		}
	}
	return false
}

// isDone reports whether the seat has members at the new address only. Until the end it also has the old one.
func (m *seatMove) isDone(s *admin.Status) bool {
	var addrs []string
	for _, member := range s.Members {
		if member.Seat == m.Seat {
			addrs = append(addrs, member.PeerAddr)
		}
	}
	return slices.Equal(slices.Compact(addrs), []string{m.PeerAddr})
}
