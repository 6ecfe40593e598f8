// Package join is the way of a process into a cluster, and out of it, as one state machine. A [Machine] takes events
// and returns actions. Package cluster carries the actions out, and reports what came of them as further events.
//
// # Theory of operation
//
// A node that restarts has forgotten its votes, so every process must get into a domain anew. Three rules shape all
// of its paths:
//
//   - The disk comes first. The marker names a process before that process asks for a seat or accepts a new domain.
//     The next process then knows what this one may have promised.
//   - A promise stays with its incarnation. A process that gives up an attempt draws a new incarnation.
//   - No process is ever in the Raft of two domains. A process that has been in one ends, and the next one goes on.
//
// These are the usual paths through the phases. The table in transitions.go has every transition.
//
//	bootstrap        Seeking, Founding, Opening, Member
//	rejoin           Rejoining, Admitted, Member
//	taking a seat    Seeking, Preparing, Reserving, Claiming, Admitted, Member
//	refounding       Leaving; the next process goes through Founding, Opening, Member
//	a latecomer      Rejoining in the lost domain, Rejoining in its successor, Admitted, Member
//
// Taking a seat is safe because a live majority commits it. The old member loses its vote in the same change that
// gives the new one its vote, so two machines never vote in one seat. An empty node never undoes a replacement that
// an operator has prepared for another address. Only one replacement runs at a time, and a rejoin is one too. So
// nothing may keep a node out for long, or the next failure would end the cluster.
//
// Each transition discards the state of the phase that it leaves, with its timer, its query and its write. So a late
// answer cannot act on a later attempt.
//
//	machine.go, transitions.go  the phases, and what leads from one to another
//	events.go, actions.go       what goes in, and what comes out
//	route.go                    which domain and seat the process is heading for
//	question.go                 asking one member after the other
//	rejoin.go                   Rejoining and Admitted
//	seat.go                     Seeking, Preparing, Reserving and Claiming
//	founding.go                 Founding and Opening
//	offers.go                   taking the credential of a new domain, and Leaving
//	copy.go                     a copy of a state directory
//	excluded.go                 what a process does when its domain has no place for it
//	report.go, advice.go        what it tells a survey, and its operator
package join
