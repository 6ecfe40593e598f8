package lead

import (
	"errors"
	"fmt"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/failure"
)

// Why a tenure is lost.
var (
	errNotExtended = errors.New("the lease ended before the next one was granted")
	errOtherDomain = errors.New("the server has restarted, or another one has taken its place")
	errLeftToLease = errors.New("it was left to its lease, and the lease has ended")
	errTakenAway   = failure.Reword(failure.ErrNotHeld, "its key was released by force, or the server has lost it, "+
		"or it expired while this machine and its clock were paused")
)

// phase only moves forward.
type phase uint8

const (
	leading   phase = iota
	lost            // The work may still run, so the key is kept, but it is not extended.
	releasing       // The tenure has lasted as far as the client knows. The answer to its release may still deny that.
	over
)

// action is a request that has become due.
type action uint8

const (
	actionNone    action = iota
	actionExtend         // The outcome goes to extended or lose. Without an outcome, the deadline ends the tenure.
	actionRelease        // The limit is reached. The outcome is of no interest.
)

// tenure decides everything about a lead from the moment at which its work may begin.
type tenure struct {
	lease   time.Duration
	limit   time.Duration // limit is the longest tenure, or 0 for no limit.
	limitAt time.Duration // limitAt is clock.Never without a limit.

	phase     phase
	isLeft    bool          // The key is left to its lease, so only an explicit release frees it earlier.
	heldUntil time.Duration // heldUntil is the deadline of the latest lease.
	deadline  time.Duration // The deadline moves forward while leading, and back to the moment of a loss or a release.
	extendAt  time.Duration // extendAt is clock.Never while an extension is under way.
	loss      error         // loss says why the tenure has ended before its work.
}

// newTenure begins a tenure whose full lease has the deadline heldUntil.
func newTenure(terms Terms, now, heldUntil time.Duration) tenure {
	t := tenure{lease: terms.Lease, limit: terms.Limit, limitAt: clock.Never}
	if terms.Limit != 0 {
		t.limitAt = now + terms.Limit
	}
	t.holdUntil(heldUntil)
	return t
}

// extends reports whether an extension is of any use.
func (t *tenure) extends() bool { return t.phase == leading && !t.isLeft }

// nextTick returns when tick must be called next, or clock.Never.
func (t *tenure) nextTick() time.Duration {
	switch {
	case t.extends():
		return min(t.extendAt, t.deadline)
	case t.phase == leading:
		return t.deadline
	case t.phase == lost && !t.isLeft:
		return t.limitAt
	}
	return clock.Never
}

// tick returns what is due at now. It may be called at any time.
func (t *tenure) tick(now time.Duration) action {
	t.checkDeadline(now)
	switch {
	case now < t.nextTick():
		return actionNone
	case t.phase == lost:
		t.phase = over
		return actionRelease
	}
	t.extendAt = clock.Never
	return actionExtend
}

// hurry makes the next extension due, unless one is under way.
func (t *tenure) hurry() {
	if t.extendAt != clock.Never {
		t.extendAt = 0
	}
}

// extended takes the deadline of a granted extension, and reports whether it counts. A late one revives nothing.
func (t *tenure) extended(now, heldUntil time.Duration) bool {
	t.checkDeadline(now)
	if !t.extends() {
		return false
	}
	t.holdUntil(heldUntil)
	return true
}

// leave leaves the key to its lease. The tenure goes on until its deadline, which no longer moves.
func (t *tenure) leave(now time.Duration) {
	t.checkDeadline(now)
	if t.phase == leading {
		t.isLeft = true
	}
}

// finish ends the tenure because the work has returned, and reports whether the key is to be released.
func (t *tenure) finish(now time.Duration) (release bool) {
	if !t.isLeft {
		t.giveUp(now)
		return true
	}
	t.checkDeadline(now)
	t.phase = over
	return false
}

// giveUp ends the tenure because its key is about to be released. An error of that goes to releaseFailed.
func (t *tenure) giveUp(now time.Duration) {
	t.checkDeadline(now)
	t.deadline = min(t.deadline, now)
	if t.extends() {
		t.phase = releasing
	} else if t.phase != releasing {
		t.phase = over
	}
}

// releaseFailed takes the error of a release. "Not held" shows that the tenure had ended unnoticed.
func (t *tenure) releaseFailed(now time.Duration, err error) {
	if t.phase != releasing || !errors.Is(err, failure.ErrNotHeld) {
		return
	}
	t.phase, t.loss = over, errTakenAway
	if now >= t.heldUntil {
		t.loss = failure.Reword(err, "the server did not answer until the lease had ended")
	}
}

// lose ends the tenure for good, unless it has ended already.
func (t *tenure) lose(now time.Duration, why error) {
	t.checkDeadline(now)
	if t.phase == leading {
		t.phase, t.loss, t.deadline = lost, why, now
	}
}

// checkDeadline ends a tenure whose deadline has passed.
func (t *tenure) checkDeadline(now time.Duration) {
	if t.phase != leading || now < t.deadline {
		return
	}
	t.phase = lost
	switch {
	case t.deadline == t.limitAt:
		t.loss = fmt.Errorf("it has reached its limit of %v", t.limit)
	case t.isLeft:
		t.loss = errLeftToLease
	default:
		t.loss = errNotExtended
	}
}

// holdUntil takes the deadline of a full lease. The next extension is due when two thirds of that lease are left.
func (t *tenure) holdUntil(heldUntil time.Duration) {
	t.heldUntil = heldUntil
	t.deadline = min(heldUntil, t.limitAt)
	t.extendAt = heldUntil - t.lease*2/3
}
