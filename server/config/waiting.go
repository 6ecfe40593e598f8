package config

import (
	"fmt"
	"slices"

	"ticketing.internal/raft"
)

// checkWaiting reports what a node with TICKETING_WHEN_EMPTY=wait lacks. Such a node has no credential that could
// tell it where the seats are, so its environment must.
func (c *Config) checkWaiting(problems *Error) {
	k := &c.Cluster
	const required = "required with TICKETING_WHEN_EMPTY=wait if TICKETING_NODES is missing or empty"
	waits, list := "TICKETING_WHEN_EMPTY=wait", "TICKETING_PEERS"
	if k.nodes != "" {
		waits, list = "TICKETING_NODES", "TICKETING_NODES"
	}
	if k.Seat == 0 && !slices.Contains(c.given, "TICKETING_SEAT") {
		problems.add("TICKETING_SEAT: %s: a number from 1 to 3, or to 5, and another on each node", required)
	}
	if !k.Rejoin {
		problems.add("%s and TICKETING_REJOIN=off: a node that waits takes its seat again by itself; "+
			"remove TICKETING_REJOIN", waits)
	}
	if len(k.Peers) == 0 {
		if !slices.Contains(c.given, "TICKETING_PEERS") { // A value that could not be read was reported already.
			problems.add("TICKETING_PEERS: %s: the peer addresses of all 3 or 5 seats, in their order", required)
		}
		return
	}
	switch err := CheckSeatAddresses(k.Peers); {
	case err != nil:
		problems.add("TICKETING_PEERS with TICKETING_WHEN_EMPTY=wait: %v", err)
	case k.Seat > len(k.Peers):
		problems.add("TICKETING_SEAT=%d: TICKETING_PEERS has the seats 1 to %d", k.Seat, len(k.Peers))
	case k.Seat != 0 && k.PeerAdvertise != "" && k.PeerAdvertise != k.Peers[k.Seat-1]:
		problems.add("TICKETING_PEER_ADVERTISE=%q: %s has %q for seat %d; make them the same, or take "+
			"TICKETING_PEER_ADVERTISE away", k.PeerAdvertise, list, k.Peers[k.Seat-1], k.Seat)
	}
}

// CheckSeatAddresses returns an error unless addrs can be the peer addresses of all seats of a cluster.
func CheckSeatAddresses(addrs []string) error {
	if !raft.ValidSize(len(addrs)) {
		return fmt.Errorf("give the peer addresses of all 3 or 5 seats, in the order of the seats, not %d", len(addrs))
	}
	for i, addr := range addrs {
		if first := slices.Index(addrs, addr); first < i {
			return fmt.Errorf("seats %d and %d both have the address %q: give each seat its own", first+1, i+1, addr)
		}
	}
	return nil
}
