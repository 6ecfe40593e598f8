// Package recovery decides whether the machines of a lost domain may found a successor. Reports of nodes come in.
// An obstacle goes out, or the credential of the successor. `ticketing cluster refound` and the nodes drive the same
// Attempt, and only carry its requests.
//
// The rule: every seat of the newest roster answers, is the state directory that the roster names, and knows of no
// later roster. A leader notes on its disk that the roster may change before it lets another directory in. So each
// outdated roster has a seat that refuses it, and the machines cannot found a cluster beside one that still serves.
//
// If the roster is marked, a majority of its seats is enough. That note is then on a majority of the disks, so each
// majority of an outdated roster has a seat that refuses it.
//
// `ticketing cluster bootstrap` uses the same survey for another rule: a new cluster may start if the process in every
// seat is empty, or has only the state of a bootstrap that it has not seen open. That survey need not be fresh. The
// credential names the surveyed processes, each checks it against its present state, and the domain opens only when
// all of them have recorded its first entry. The markers prove that a refounded cluster has ended, but for a
// bootstrap only the operator can state that.
//
//	attempt.go        the sequence of surveys and hand-overs, as a state machine: start here
//	report.go         what one node says, and which rosters it accepts
//	survey.go         what the reports of all seats mean together
//	founders.go       which seats found the successor of a marked roster
//	restarts.go       which seats are in a crash loop
//	refounding.go     the attempt of `ticketing cluster refound`
//	trigger.go        when a node founds a successor without an operator
//	bootstrap.go      whether a new cluster may start on the seats, and with which credential
//	bootstrap_run.go  the attempt of `ticketing cluster bootstrap`
package recovery
