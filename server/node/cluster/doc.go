// Package cluster decides what a member of a cluster does from its start to its end. Start.Plan says what a process becomes by what earlier ones
// have left on the disk. A Node then takes part in a bootstrap, joins or rejoins; drives its raft.Node; follows what the cluster decides about
// its members; keeps its restart.Marker on the disk; and asks for permission before it stops.
//
// Events come in as calls inside the engine's batches: the time, frames of other nodes, the end of a write. What goes out are messages to other
// nodes, slots for the disk, and the fate of the lock manager's commands.
//
//	plan.go                          what a process becomes
//	entry.go                         events and actions of the way into a domain, which package entry decides
//	node.go                          the order of things, and the marker's way to the disk
//	replica.go, role.go, snapshot.go commands by way of Raft, who leads, and the lock table as one piece
//	control.go, proposals.go         what operators and joiners ask for
//	follow.go, peers.go              what the cluster decides about its members, and who is let in
//	roster.go                        which state directories are the cluster's, and its longest lease
//	note.go, slots.go                what must be on the disks before a replacement, and before a commit
//	loss.go, report.go               whether a lost cluster can be refounded, and what a node answers to that question
//	stop.go, stop_answer.go          asking for the turn to stop, and answering those who ask
//	client_secrets.go                whether the other seats accept the same secrets from clients
//	links.go                         what this node sees of the other seats, for its status
package cluster
