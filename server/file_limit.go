package server

import (
	"fmt"

	"ticketing.internal/server/admin"
	"ticketing.internal/server/config"
	"ticketing.internal/server/node/peer"
)

// reservedFiles is how many descriptors are kept from client connections: enough for all connections of the admin and peer ports,
// which could otherwise leave the process unable to write its state file, and 64 for everything else.
const reservedFiles = admin.Connections + peer.MostOthers + 64

// connectionPlaces returns how many client connections a limit of files open files leaves room for, at most wanted. It is an error
// if there is room for none: a server that would have to refuse everybody must not start.
func connectionPlaces(wanted, files int) (int, error) {
	places := min(wanted, files-reservedFiles)
	if places < 1 {
		return 0, fmt.Errorf("counting places for connections: the limit of open files is %d, of which the server itself needs %d: raise it (LimitNOFILE, ulimit -n)",
			files, reservedFiles)
	}
	return places, nil
}

// neededFiles returns the limit of open files that leaves room for all connections of c, and for their whole reserve.
func neededFiles(c *config.Config) int {
	e := c.NodeConfig(c.MaxConnections).Engine
	return reservedFiles + e.Connections + e.ConnectionReserve
}

// fileLimitWarning says what a limit of open files takes away from c, or "" if it is enough or the server is a trial.
func fileLimitWarning(c *config.Config, files int) string {
	const advice = ": raise it (LimitNOFILE, ulimit -n)"
	switch {
	case files >= neededFiles(c) || c.TrialNote() != "":
		return ""
	case files < reservedFiles+c.MaxConnections:
		return "the limit of open files leaves fewer places than TICKETING_MAX_CONNECTIONS asks for" + advice
	}
	return "the limit of open files cuts the reserve of connections, which keeps a leak in one program from shutting " +
		"out the others" + advice
}
