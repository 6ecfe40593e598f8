// Package examples has Go code for users to copy, which README.md lists. It is a module of its own, so that nobody who
// uses the client downloads the libraries of the examples.
package examples
