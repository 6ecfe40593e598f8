package config

import (
	"fmt"
	"slices"
)

// derivedWarnings returns a line for each listen address that the operator has set, and that does not fit the address
// which TICKETING_NODES tells to others. Such a line is often left over from a single server.
func (c *Config) derivedWarnings() (lines []string) {
	check := func(listenName, listen, advertiseName, advertise string) {
		_, port, _ := SplitAddress(listen)
		_, advertisedPort, _ := SplitAddress(advertise)
		fits := port == advertisedPort && (exposed(listen) || !exposed(advertise))
		if !fits && slices.Contains(c.Derived, advertiseName) {
			lines = append(lines, fmt.Sprintf("%s=%s, but by TICKETING_NODES others connect to %s: remove %[1]s. "+
				"If that address is forwarded to this one, %[4]s=%[3]s says so and ends this warning",
				listenName, listen, advertise, advertiseName))
		}
	}
	check("TICKETING_LISTEN", c.Listen, "TICKETING_ADVERTISE", c.Advertise)
	check("TICKETING_PEER_LISTEN", c.Cluster.PeerListen, "TICKETING_PEER_ADVERTISE", c.Cluster.PeerAdvertise)
	return lines
}
