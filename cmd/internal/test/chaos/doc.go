// Package chaos holds tests alone: real processes that are killed, stopped and cut apart while clients use them. Each
// test tells one story, and checks the history of what its clients were told.
//
// `make test` runs the tests against one server. Those of clusters have the build tag "clusters": `make chaos` runs the
// ones whose names begin with TestChaos, and `make test-clusters` the others.
package chaos
