package config

import (
	"fmt"
	"strings"

	"ticketing.internal/auth"
)

// Clients and commands refuse an ambiguous address such as 10.0.0.010. A server only warns of one in its own variables:
// its cluster may work through other addresses, and a node that does not start after an upgrade is the greater harm.

// parseOwnPeers is ParsePeers for the server's own TICKETING_PEERS. It also takes ambiguous addresses.
func parseOwnPeers(list string) ([]string, error) {
	peers, refusal := ParsePeers(list)
	if refusal == nil || len(auth.SplitList(list)) == 0 {
		return peers, refusal
	}
	peers = nil
	for _, entry := range auth.SplitList(list) {
		switch parsed, err := ParsePeers(entry); {
		case err == nil:
			peers = append(peers, parsed...)
		case CheckDialAddress(entry) == nil:
			peers = append(peers, entry)
		case strings.Trim(entry, "0123456789") != "" && CheckDialAddress(entry+":"+defaultPeerPort) == nil:
			// Digits alone get no default port, because they are a port without its host.
			peers = append(peers, entry+":"+defaultPeerPort)
		default:
			return nil, refusal
		}
	}
	return peers, nil
}

// addressWarnings returns a line for each address that others are meant to dial, and that a client would refuse.
func (c *Config) addressWarnings() (lines []string) {
	check := func(name string, addresses ...string) {
		for _, address := range addresses {
			if _, err := auth.ParseAddress(address, defaultPeerPort); err != nil && address != "" {
				lines = append(lines, fmt.Sprintf("%s: others may be unable to connect to %q: %v", name, address, err))
			}
		}
	}
	check("TICKETING_ADVERTISE", c.Advertise)
	check("TICKETING_COMPAT_ADVERTISE", c.Compat.Advertise)
	check("TICKETING_PEER_ADVERTISE", c.Cluster.PeerAdvertise)
	check("TICKETING_PEERS", c.Cluster.Peers...)
	return lines
}
