// Package recovery decides when a new cluster may start: in place of a lost one, or for the first time.
//
// Locks and votes are in memory only, so a cluster is lost when a majority of its processes ends, as in a power cut.
// The machines then refound it: they start a successor, which grants nothing until the old leases have ended. The
// danger is a new cluster beside one that still serves, because both would grant the same keys. The rules of this
// package exclude that. docs/internals/refounding.md has the proof.
//
// # Words
//
// A survey asks every seat for a [Report]. The roster is the list of the cluster's machines: it names the state
// directory, or home, of each seat, and each node keeps it on disk. A credential is the signed description of the new
// cluster. The hand-over gives it to the founders, and package join takes it there.
//
// # Theory of operation
//
// An [Attempt] surveys the seats, confirms the result with a second survey, and hands the credential over. If it
// cannot, it says what stands in the way. It never waits: its driver sends the requests, and brings the answers. There
// are three drivers:
//
//	a node with TICKETING_AFTER_LOSS=refound-majority  refounds a lost cluster by itself
//	ticketing cluster refound                          refounds it for an operator, by the same rule
//	ticketing cluster bootstrap                        starts a cluster where none can be refounded
//
// To refound, a majority of the newest roster's seats must answer, have the homes that it names, and know of no later
// roster. Before a cluster leader lets another home in, a majority notes on disk that the roster is changing. So each
// majority of an outdated roster has a seat that refuses it.
//
// That holds for a marked roster. The leader marks it when all voters write such notes, as every node of this version
// does. An unmarked roster comes from an earlier release. Only its leader has the note, so it needs every seat.
//
// To bootstrap, the process in every seat must be empty, or have only the state of a bootstrap that it has not seen
// open. That survey need not be fresh. The credential names the surveyed processes, each of them checks it against its
// present state, and the cluster opens only when all of them have recorded its first entry. The state files prove that
// a refounded cluster has ended. Where they are gone, only the operator can state that, with --after-loss.
//
// # Files
//
//	attempt.go               the sequence of surveys and hand-overs, as a state machine: start here
//	report.go                what one node says, and which rosters it accepts
//	survey.go                what the reports of all seats mean together
//	founders.go              which seats found the successor of a marked roster
//	restarts.go              which seats are in a crash loop
//	trigger.go               when a node founds a successor without an operator
//	refounding.go            the attempt of `ticketing cluster refound`
//	bootstrap.go             whether a new cluster may start on the seats, and with which credential
//	bootstrap_start_over.go  whether it may end a running cluster for that
//	bootstrap_run.go         the attempt of `ticketing cluster bootstrap`
package recovery
