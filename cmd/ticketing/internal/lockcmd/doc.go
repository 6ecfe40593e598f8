// Package lockcmd has the commands that take and release locks: acquire, release, lock, lead and once. The last three
// run a child process with package job. A forced release finds the holder with package inspect.
//
// The command once has its own code for the round and the steps, and shares only Broker.Claim and
// Leadership.MarkRound with the client. They are exported because both could import an internal folder only at the
// top level.
package lockcmd
