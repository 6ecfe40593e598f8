// Package rig runs real processes for tests and measurements. No program that ships imports it.
//
//	binary.go         the program, built once for all packages
//	process.go        processes that end with their test
//	address.go        free addresses on loopback
//	server.go         a single server
//	cluster.go        a cluster
//	waiting.go        a cluster whose nodes wait for `ticketing cluster bootstrap`
//	loss.go           a cluster that loses its processes or its disks
//	driver.go         a process that speaks the lines of `ticketing pipe`
//	certificate.go    files for TLS
//	console_linux.go  a shell on a terminal
//
// Package fault hurts such processes. Package servertest runs servers inside the test instead.
package rig
