// Package certificates issues and reads the TLS certificates of a cluster. It writes no file and contacts no node.
//
//	authority.go   makes or loads a CA, and issues certificates with it (Authority.Issue)
//	read.go        reads certificates, and finds their keys and their issuers
package certificates
