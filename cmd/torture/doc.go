// Package torture does every fault there is to real servers, and checks all that their clients were
// told. `make torture` runs it. It is a module of its own, so that porcupine is no dependency of
// the program.
//
//	model.go                a lock, for porcupine; cmd/internal/test/history has the other checks
//	torture_linux_test.go   the rounds, and the evidence of a failure
//	faults_linux_test.go    what is done in a round
//	silence_linux_test.go   pauses at the worst moments, and a damaged slot
//	waiting_linux_test.go   nodes that wait, wiped disks, and cluster bootstrap
//	refound_linux_test.go   lost clusters that need all seats to come back
//	comeback_linux_test.go  lost clusters that a majority brings back
//	stops_test.go           whether a node has stopped without permission
//	names_linux_test.go     name servers that fail
//	cluster_linux_test.go   the processes and their supervisor
//	clients_linux_test.go   what clients do
//	leaders_linux_test.go   clients that want to lead
//	native_linux_test.go    the native clients of the seven other languages
//	frames_linux_test.go    raw frames of both protocols
package torture
