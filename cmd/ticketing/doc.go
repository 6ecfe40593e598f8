// Command ticketing is the lock server and its tools: everything that operates or tries a server
// from a shell.
//
// Arguments, the environment and signals come in. Text for people, JSON for scripts and an exit
// code (exit.go) go out. Start with main.go; most commands are in the file of their name.
//
//	server                        runs package server
//	acquire, release              take and release locks, with package client
//	lock, lead, once              do so around a command: lock_run.go, and lock_family.go for its processes
//	pipe                          does so for the clients in other languages
//	status, keys, events          read the admin endpoint: admin.go
//	cluster                       asks the peer ports, with package control
//	bench, demo                   run the packages of these names
//
// The tests here also check the architecture and the documentation of the whole module.
package main
