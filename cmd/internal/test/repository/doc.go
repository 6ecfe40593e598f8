// Package repository holds tests alone: those that check the repository as a whole.
//
//	architecture_test.go  the order of imports, and the house rules
//	build_context_test.go what .dockerignore lets into the build of the image
//	docs_test.go          links, and the names that pages and comments use
//	examples_test.go      the examples of the manual and of the help, in real shells
//	service_test.go       the service of the Go guide, with signals and faults
//	three_nodes_test.go   deploy/three-nodes
package repository
