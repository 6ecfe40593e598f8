// Command ticketing is the lock server and its tools: everything that operates or tries a server
// from a shell.
//
// Arguments, the environment and signals come in. Text for people, JSON for scripts and an exit
// code go out. Start with the table of commands in main.go. This package has the commands bench,
// demo and version. It shares the command server with ticketing-server (cmd/internal/servercmd), and
// with it flags, exit codes, output and help (cmd/internal/cli). The others are under internal:
//
//	job          runs a child process under a deadline
//	connect      makes a client from flags and variables, and gives its errors their exit codes
//	diagnosis    turns what nodes and commands have observed into a verdict and advice
//	inspect      status, keys, events
//	lockcmd      acquire, release, lock, lead, once
//	certificates issues and reads certificates
//	folder       writes, updates and renews the folder of a cluster
//	clustercmd   the cluster commands, and gen-token
//	pipe         takes locks for the clients in other languages
//
// Each of these packages imports only packages above it in this list. The tests that drive the
// real binary are in cmd/internal/test/commands.
package main
