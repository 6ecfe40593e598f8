// Package clustercmd has the commands that set up, show and change a cluster, and gen-token, which makes secrets.
// It talks to the peer ports of a running cluster with package control, and leaves all files to package folder.
//
//	cluster.go               makes a client of the cluster from flags and variables
//	bootstrap.go, refound.go start a cluster, or recover a lost one
//	status.go, survey.go     observe the nodes for `cluster status`
//	change.go, move.go       have replace, abort, transfer and can-stop
//	init*.go, renew.go       have the flags and the help of the commands that write a folder
//	gentoken.go              prints a new secret
package clustercmd
