package commands

import (
	"time"

	"ticketing.internal/server/admin"
)

// This file repeats what the manual promises to scripts. The tests do not take these values from the program, so they
// fail if the program changes one.

// Exit codes.
const (
	exitOK            = 0
	exitNegative      = 1
	exitUsage         = 64
	exitUnreachable   = 69
	exitLeaseOver     = 70
	exitNotGranted    = 75
	exitIndeterminate = 76
	exitAuth          = 77
	exitConfig        = 78
	exitNotExecutable = 126
	exitNotFound      = 127
)

// maxPipedLine is the longest line of ticketing pipe, in bytes.
const maxPipedLine = 1 << 16

// grant is what ticketing acquire --json prints.
type grant struct {
	Key      string    `json:"key"`
	Token    string    `json:"token"`
	Owner    string    `json:"owner"`
	Deadline time.Time `json:"deadline"`
}

// nodeEvent is an event as ticketing events --json prints it.
type nodeEvent struct {
	Node string `json:"node"`
	admin.Event
}
