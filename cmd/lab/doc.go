//go:build linux

// Command lab measures Ticketing, alone and beside other lock servers, and writes the figures into
// the manual. `make bench`, `make compare` and `make profile` run it in the root of the repository.
// docs/internals/measuring.md describes the methods.
//
// Each scenario runs in a child process, with fresh servers that end with it. So one that hangs or
// crashes costs only its own figures, and no client needs a way to be cancelled.
//
//	main.go        the commands, and the child processes
//	parts.go       what each command measures, and the servers that it needs
//	lab.go         the running servers of one system
//	usage.go       the memory and the processors that they use
//	locker.go      a connection that takes locks, in any system
//	crowd.go       many such connections, as a load
//	results.go     the raw data
//	statistics.go  medians, paired ratios and their intervals
//	goals.go       the goals, and the floors below the last release
//	report.go      the pages, from the raw data and the templates; plot.go draws their plots
//	install        a script that fetches the other servers
//
// The scenarios of make bench:
//
//	rows.go        servers that take turns with their baselines and with the last release
//	memory.go      the memory of both programs, with and without monitoring
//	tails.go       latencies with a faulty follower, and needless elections
//	pauses.go      the time without a grant, as monitor.go sees it
//	fleet.go       failovers and restarts with thousands of Go clients, which the program in fleet/ runs
//	profile.go     the load of make profile
//
// The scenarios of make compare:
//
//	turns.go       the method: warm processes take turns in short slices
//	caller.go      a process that takes locks through a library
//	go_callers.go  our Go client, as programs call it
//	go_valkey.go   go-redis and rueidis, in each of their settings; redlock.go adds Redlock
//	go_rows.go     what is measured of those
//	lead.go        a lead beside etcd's mutex, and beside a lock in each language
//	holder.go      the question who leads, beside etcd's election
//	delay.go       an acquire and a hand-off when relay.go gives each link a round trip of 2 ms
//	libraries.go   our clients, beside those for Redis or beside those of another version
//	quiet.go       servers with few requests, or none
//	servers.go     servers under load
//	scenarios.go   the long runs, in which each system is measured alone
//
// Each system has a file with its name. This is a module of its own, so that their clients are no
// dependencies of the program.
package main
