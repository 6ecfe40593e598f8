// Package join gets a server process into its cluster, and takes it out again when the cluster has no place for it.
//
// It is one state machine. A [Machine] takes events, such as "the write has finished" or "that node has answered", and
// returns actions, such as "write the state file" or "start Raft". It never waits. Package cluster carries the actions
// out, and reports their outcomes as further events.
//
// # Words
//
// A domain is one cluster, from its first start until it is lost. It has 3 or 5 seats, and each seat has one voter. An
// incarnation is the random name of one process. The marker is what a node keeps in its state file: its domain, its
// seat and its latest incarnations. A credential is a signed permission to found a domain or to take a seat, which
// nodes and commands hand to each other.
//
// # Theory of operation
//
// Raft keeps nothing on disk here, so a node that restarts has forgotten its votes. Every process must therefore join
// as a new member. Its path depends on its state directory, and on what the other seats answer:
//
//	marker  the cluster      path           phases
//	none    does not exist   bootstrap      Seeking until `ticketing cluster bootstrap`, Founding, Opening, Member
//	none    runs             taking a seat  Seeking, Preparing, Reserving, Claiming, Admitted, Member
//	exists  runs             rejoin         Rejoining, Admitted, Member
//	exists  is lost          refounding     Rejoining, Leaving; in the next process Founding, Opening, Member
//	exists  was refounded    latecomer      Rejoining in the lost domain, Rejoining in the new one, Admitted, Member
//
// The table in transitions.go has every transition. Three rules shape all paths:
//
//   - The disk comes first. The marker names a process before that process asks for a seat or accepts a new domain.
//     The next process then knows what this one may have promised.
//   - A promise stays with its incarnation. A process that gives up an attempt draws a new incarnation.
//   - No process is ever in the Raft of two domains. A process that has been in one restarts before it enters another.
//
// No path ends in a permanent exit. A node whose seat has gone to another machine returns to Seeking, and waits there.
//
// Taking a seat is safe because a live majority commits it. The old member loses its vote in the same change that
// gives the new member its vote, so two machines never vote in one seat. An empty node never undoes a replacement that
// an operator has prepared for another address. Only one replacement runs at a time, and a rejoin is a replacement
// too. So nothing may keep a node out for long, or the next failure would end the cluster.
//
// Each transition discards the state of the phase that it leaves, with its timer, its query and its write. So a late
// answer cannot act on a later attempt.
//
// # Files
//
//	machine.go, transitions.go  the phases, and what leads from one to another: start here
//	events.go, actions.go       what goes in, and what comes out
//	route.go                    which domain and seat the process is heading for
//	question.go                 asking one member after the other
//	rejoin.go                   Rejoining and Admitted
//	seat.go                     Seeking, Preparing, Reserving and Claiming
//	founding.go                 Founding and Opening
//	offers.go                   taking the credential of a new domain from package recovery, and Leaving
//	copy.go                     noticing that the state directory is a copy of another node's
//	excluded.go                 what a process does when its domain has no place for it
//	report.go, advice.go        what the process tells a survey, and its operator
package join
