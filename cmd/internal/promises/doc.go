// Package promises holds the tests of two promises: programs that were written against the last release keep working,
// and its stored data opens. docs/upgrades.md states them. The package has no code besides tests.
//
//	surface_test.go   compares what programs see of this build with the record of the release
//	observe_test.go   finds out what programs see: commands, flags, variables, exit codes, routes, JSON, metrics
//	state_test.go     opens state directories that earlier builds wrote
//	upgrade_test.go   upgrades a running cluster of an earlier build; .ci/older runs it
//
// The script .ci/api holds the Go packages against the release.
package promises
