// Package job runs a command under a deadline, for ticketing lock, lead and once. It passes signals on, shares the
// terminal, and ends the command and its descendants in time, even if ticketing itself is killed or stopped.
//
// The package knows nothing of servers: a Permit says how long the command may run. Start with job.go. ending.go
// decides who gets which signal when, and watch.go carries that out. family.go explains how descendants are found, and
// processes.go describes the helper processes. The package is empty on Windows.
package job
