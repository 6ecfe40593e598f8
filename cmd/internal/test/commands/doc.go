// Package commands has only tests. They run the real binary as a user does, and check its output, its exit codes and
// how it treats signals and terminals. Unit tests of the commands are beside their code, in cmd/ticketing.
package commands
