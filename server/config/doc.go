// Package config holds what the environment says of a server: one table of variables, which
// reading, checking, `ticketing server --check` and the docs share.
//
// What comes in is an environment and the files that it names. What goes out is a Config, all that
// is wrong with it in one Error, and what a node is made of (node.Config, cluster.Start). Nothing
// here outlives the start but the secrets, whose files are read again while a server runs.
//
// Start with config.go, then variables.go, which has the table. env.go reads an environment by it,
// check.go judges the whole, and node.go turns it into what a node needs.
package config
