// Package promises holds the tests of two promises: programs that were written against a release keep working, and its
// stored data opens. docs/operation/upgrades.md states them, and lists the releases. The package has no code besides
// tests.
//
//	record_test.go        reads and writes the records of the releases, in testdata/release
//	surface_test.go       compares what programs see of this build with those records
//	observe_test.go       finds out what programs see: commands, flags, variables, exit codes, routes, JSON, metrics
//	clients_test.go       compares the public names of the clients in other languages with the records
//	state_test.go         opens state directories that earlier builds wrote
//	state_roster_test.go  does the same for format 3, and recovers lost clusters from such directories
//	upgrade_test.go       upgrades a running cluster of an earlier build; .ci/older runs it
//	version_test.go       checks that all packages have one version, and that only a release has a bare number
//
// The script .ci/api holds the Go packages against the releases.
package promises
