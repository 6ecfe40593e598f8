package requests

import (
	"slices"

	"ticketing.internal/wire"
)

// attempts is what a release knows of its attempts that were not answered in time. It decides what N means.
//
// N says that the grant is gone, and not who has ended it. If one of our own attempts did, the holder had its lock to
// the end. Otherwise the lock was taken away, and the holder must be told. A server answers every attempt, and the
// attempts on one connection in order. So the release can wait for the remaining answers, and has to guess only if an
// answer is lost. It then guesses that the lost attempt ended the grant, because forced releases are much rarer than
// broken connections.
type attempts struct {
	open []*Session // open has the connection of each attempt that may still be answered, oldest first.
	lost bool       // An attempt may have taken effect, and its answer will not come.

	firstLost bool // The lost attempt was the oldest one, so no open attempt counts as the first.

	gone      bool // An attempt was answered N, so no further attempt is sent.
	excusable bool // A lost attempt would explain that N.

	unmatched uint64 // unmatched is the value of Counts.Unmatched when the release was last given up.
}

// notHeld takes an N that came on s. running says that the lease of the grant cannot have ended by itself.
func (a *attempts) notHeld(s *Session, running bool) {
	answersFirst := !a.firstLost && len(a.open) > 0 && a.open[0] == s
	if !a.gone {
		a.gone, a.excusable = true, running
	}
	if answersFirst {
		a.excusable = false
	}
	// The later attempts on this connection find the grant gone too.
	a.open = slices.DeleteFunc(a.open, func(other *Session) bool { return other == s })
}

// refused takes a B or an E that came on s, and reports whether an open attempt was sent there.
func (a *attempts) refused(s *Session, op wire.Op) bool {
	i := slices.Index(a.open, s)
	if i < 0 {
		return false
	}
	a.open = slices.Delete(a.open, i, i+1)
	if op != wire.OpBusy { // Only B promises that the attempt had no effect.
		a.lost, a.firstLost = true, a.firstLost || i == 0
	}
	return true
}

// loseEnded stops waiting for the attempts whose connections have ended.
func (a *attempts) loseEnded() {
	before := len(a.open)
	if before > 0 && a.open[0].Reason() != nil {
		a.firstLost = true
	}
	a.open = slices.DeleteFunc(a.open, func(s *Session) bool { return s.Reason() != nil })
	if len(a.open) < before {
		a.lost = true
	}
}

// loseAll stops waiting for any answer.
func (a *attempts) loseAll() {
	if len(a.open) > 0 {
		a.lost, a.firstLost = true, true
	}
	a.open = nil
}
