// Package cluster decides what a member of a cluster does from its start to its end. Start.Plan says what a process becomes by what earlier ones
// have left on the disk. A Node then takes part in a bootstrap, joins or rejoins; drives its raft.Node; follows what the cluster decides about
// its members; keeps its restart.Marker on the disk; and asks for permission before it stops.
//
// Events come in as calls inside the engine's batches: the time, frames of other nodes, the end of a write. What goes out are messages to other
// nodes, slots for the disk, and the fate of the lock manager's commands.
//
//	plan.go                          what a process becomes
//	join.go                          events and actions of the way into a domain, which package join decides
//	node.go                          the order of things, and the marker's way to the disk
//	replica.go, role.go, snapshot.go commands by way of Raft, who leads, and the lock table as one piece
//	control.go, proposals.go         what operators and joiners ask for
//	follow.go, peers.go              what the cluster decides about its members, and who is let in
//	roster.go                        which state directories are the cluster's, and its longest lease
//	note.go, slots.go                what must be on the disks before a replacement, and before a commit
//	loss.go, report.go               whether a lost cluster can be refounded, and what a node answers to that question
//	stop.go, stop_answer.go          asking for the turn to stop, and answering those who ask
//	client_secrets.go                whether the other seats accept the same secrets from clients
//	slow_leader.go                   taking over from a leader that answers slowly
//	links.go                         what this node sees of the other seats, for its status
//
// # The way of a stop
//
// A restarted node has forgotten its votes, so a majority must never stop at once. A node that is told to stop serves
// on, hands over if it leads, and asks the leader for its turn (raft/stopping.go). After a yes it closes its client
// port and drains (server/internal/node/engine/stopping.go). Another node may have crashed meanwhile, so it then asks again,
// and leaves Raft in the same batch as the second yes. A yes counts for 3 s, and only in that leader's term. The
// question goes over a connection that stays open, so it needs no resolver.
//
// A node goes on without a yes after a further signal, after `ticketing cluster can-stop --all`, at the end of
// TICKETING_STOP_PATIENCE, or after 10 s without a leader while a majority is known to have ended.
package cluster
