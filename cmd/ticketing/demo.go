package main

import "ticketing.internal/cmd/ticketing/demo"

func demoCommand() *command {
	return &command{
		name:    "demo",
		summary: "show how leases, fencing tokens and elections work",
		details: "Five scenes, played by the server's own lock table and Raft in simulated time. It needs no server.",
		exits:   []string{"0 done"},
		example: "ticketing demo",
		run:     func(p *process, _ []string) error { return p.print(demo.Play()) },
	}
}
