// Package commands has only tests. They run the real binary as a user does, and check its output, its exit codes and
// how it treats signals and terminals. Unit tests of the commands are beside their code, in cmd/ticketing.
//
// `make test` has three short stories of a real cluster: its bootstrap, a life from the files of `cluster init`, and
// two changes of leader. The other tests of clusters have the build tag "clusters", and `make test-clusters` runs them.
package commands
