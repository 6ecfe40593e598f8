// Package succession decides whether the machines of a lost domain may found a successor. Reports of nodes come in.
// An obstacle goes out, or the credential of the successor. `ticketing cluster refound` and the nodes use the same
// rule, and carry the requests themselves.
//
// The rule: every seat of the newest roster answers, is the state directory that the roster names, and knows of no
// later roster. A leader notes on its disk that the roster may change before it lets another directory in. So each
// outdated roster has a seat that refuses it, and the machines cannot found a cluster beside one that still serves.
//
//	report.go  what one node says, and which rosters it accepts
//	survey.go  what the reports of all seats mean together
package succession
