// Package chaos holds tests alone: clusters of real processes that are killed, stopped and cut apart while clients
// use them. Each test tells one story, and checks the history of what its clients were told. `make chaos` runs them.
package chaos
