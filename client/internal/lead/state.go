package lead

import (
	"errors"
	"fmt"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/failure"
	"ticketing.internal/client/internal/requests"
	"ticketing.internal/wire"
)

// The numbers of the rule in docs/internals/protocol-lead.md.
const (
	// CandidateLease is the lease of the key that a candidate waits for.
	CandidateLease = wire.CandidateLeaseMillis * time.Millisecond
	// MinLease is the shortest lease of a leader.
	MinLease = wire.MinLeadLeaseMillis * time.Millisecond

	candidatePause = 10 * time.Millisecond // A candidate that has met no leader asks again after this pause.

	// maxCandidateWait bounds one acquire. A grant's deadline is early by a thousandth of the time in the queue, so
	// after a much longer wait nothing would be left of CandidateLease.
	maxCandidateWait = 2 * time.Minute

	// maxUncheckedWait is the longest wait before which a candidate does not compare its lease with the servers' limit.
	// The question for that limit could use up so short a wait.
	maxUncheckedWait = time.Second
)

// Why a tenure ends.
var (
	errNoNextKey   = errors.New("the lease ended before the next one was granted")
	errOtherDomain = errors.New("the server has restarted, or another one has taken its place")
	errLeftToLease = errors.New("it was left to its lease, and the lease has ended")
)

// errLateSecondKey is why a candidate asks again although it was granted both keys.
var errLateSecondKey = fmt.Errorf("the second key of the lead came too late (a candidate must get both keys "+
	"within 1s, so look for a slow network or a paused process): %w", failure.ErrLateGrant)

// phase only moves forward. A candidate that gives up goes straight to ending.
type phase uint8

const (
	campaigning phase = iota
	leading
	lost   // The work may still run, so the key is kept, but no other key is asked for.
	ending // The work has returned or never began, so everything is given back.
)

// op is what an action asks for.
type op uint8

const (
	opCampaign     op = iota // opCampaign acquires as a candidate. The answer is granted or refused.
	opExtend                 // opExtend acquires as the leader. The answer is granted or refused.
	opWithdraw               // opWithdraw ends the acquire that is under way, which is still answered.
	opRelease                // opRelease releases a key. The answer is released.
	opReleaseCheck           // opReleaseCheck is an opRelease for which "not held" shows a gap in the tenure.
	opReleaseAgain           // opReleaseAgain repeats a release. "Not held" shows a gap only before the key's deadline.
)

// action is a request that state wants to have made.
type action struct {
	op          op
	key         string // Only an acquire has a key, a wait and a lease.
	wait, lease time.Duration
	held        *requests.Held // held is set only for a release.
}

// state decides everything about one call of Lead. It has no clock, goroutine or connection: each input comes with
// the time, and its requests leave through takeActions. At most one acquire is under way.
type state struct {
	name      string
	lease     time.Duration
	oneTry    bool          // The wait is 0.
	waitUntil time.Duration // The campaign ends at this time. It is clock.Never for a wait of Forever.
	limit     time.Duration // limit is the longest tenure, or 0 for no limit.

	phase     phase
	at        int            // at is the index, 0 or 1, of the key that is held, or else of the key to wait for.
	held      *requests.Held // held is the grant of the key with the index at, or nil.
	askAt     time.Duration  // The next acquire is due at this time. It is clock.Never while one is under way.
	asking    bool           // An acquire is under way.
	withdrawn bool           // withdrawn says that opWithdraw was issued.
	releasing int            // releasing counts the releases that are under way.
	left      bool           // The held key is left to its lease, so it is neither replaced nor released.

	token    uint64        // token is 0 until the tenure begins.
	deadline time.Duration // The tenure's deadline moves forward while leading, and back to the moment of a loss.
	limitAt  time.Duration // limitAt is clock.Never until the tenure begins, and without a limit.

	failure     error // failure says why the campaign ended without a tenure.
	loss        error // loss says why the tenure ended before its work did.
	unconfirmed error // unconfirmed is the error of the release at the end.

	gaveUp       bool // The caller has stopped waiting for the campaign.
	keyMayRemain bool // A candidate's release was not confirmed, so its key may look like that of a leader.

	actions []action
}

// newState returns a candidate whose first acquire is due at now.
func newState(name string, wait, lease, now time.Duration) *state {
	s := &state{name: name, lease: lease, oneTry: wait == 0, waitUntil: clock.Never, askAt: now, limitAt: clock.Never}
	if wait != Forever {
		s.waitUntil = now + wait
	}
	return s
}

// takeActions returns the requests that are to be made, in order.
func (s *state) takeActions() []action {
	actions := s.actions
	s.actions = nil
	return actions
}

// nextTick returns when tick must be called next, or never.
func (s *state) nextTick() time.Duration {
	if s.phase == leading {
		return min(s.askAt, s.deadline)
	}
	if s.releasesAtLimit() {
		return s.limitAt
	}
	return s.askAt
}

// done reports whether the lead has ended and all its requests are answered.
func (s *state) done() bool { return s.phase == ending && !s.asking && s.releasing == 0 }

// tick does what is due at now. It may be called at any time.
func (s *state) tick(now time.Duration) {
	s.checkDeadline(now)
	if now < s.askAt {
		return
	}
	switch {
	case s.phase == leading:
		s.acquire(opExtend, 1-s.at, s.deadline-now, s.lease)
	case s.oneTry:
		s.acquire(opCampaign, s.at, 0, CandidateLease)
	default:
		s.acquire(opCampaign, s.at, min(max(s.waitUntil-now, time.Millisecond), maxCandidateWait), CandidateLease)
	}
}

// granted takes the grant of the acquire that was under way.
func (s *state) granted(now time.Duration, t *requests.Held) {
	s.asking = false
	s.checkDeadline(now)
	if !s.wantsKeys() {
		s.release(opRelease, t)
		return
	}
	if s.held == nil {
		s.held = t
		s.acquire(opCampaign, 1-s.at, 0, s.lease)
		return
	}
	last, next := &s.held.Release.Grant, &t.Release.Grant
	switch holdsBoth := now < last.Deadline && next.Domain == last.Domain; {
	case holdsBoth && s.phase == campaigning:
		s.phase, s.token = leading, next.Token
		if s.limit != 0 {
			s.limitAt = now + s.limit
		}
		s.changeKeys(opRelease, t)
	case holdsBoth:
		s.changeKeys(opReleaseCheck, t)
	case s.phase == campaigning:
		s.release(opRelease, t)
		s.retry(now, requests.Unreached(next.Key, errLateSecondKey))
	default:
		s.release(opRelease, t)
		s.lose(now, errOtherDomain)
	}
}

// refused takes the error of the acquire that was under way. permanent says that asking again is pointless.
func (s *state) refused(now time.Duration, err error, permanent bool) {
	s.asking = false
	s.checkDeadline(now)
	refusal, _ := err.(*requests.Refusal)
	switch {
	case s.gaveUp && refusal != nil && refusal.Kind == failure.ErrIndeterminate:
		refusal.Cause, refusal.GaveUp, refusal.Cancelled = s.failure, nil, true // The caller learns that it was sent.
		s.failure = refusal
	case s.gaveUp && refusal != nil && refusal.Refuser != "":
		s.failure = fmt.Errorf("%w: the server's last refusal was %v", s.failure, refusal.Code)
	case !s.wantsKeys():
	case permanent:
		s.abort(now, err)
	case s.phase == leading:
		s.askAt = now + candidatePause
	default:
		s.retry(now, err)
	}
}

// released takes the outcome of a release.
func (s *state) released(now time.Duration, a action, err error) {
	s.releasing--
	s.checkDeadline(now)
	switch {
	case errors.Is(err, failure.ErrNotHeld) && a.op == opReleaseCheck && now >= a.held.Release.Deadline:
		s.lose(now, fmt.Errorf("the server did not answer until the lease had ended: %w", err))
	case errors.Is(err, failure.ErrNotHeld) && a.op != opRelease && now < a.held.Release.Deadline:
		s.lose(now, fmt.Errorf("its key was released by force, or the server has lost it, "+
			"or it expired while this machine and its clock were paused: %w", err))
	case !errors.Is(err, failure.ErrUnconfirmed):
	case s.phase == leading && now < a.held.Release.Deadline:
		s.release(opReleaseAgain, a.held) // The next change of keys needs this key.
	case s.token == 0:
		s.keyMayRemain = true
	case s.phase == ending && a.held == s.held:
		s.unconfirmed = err
	}
	s.maybeWithdraw()
}

// abort ends the campaign or the tenure because of err.
func (s *state) abort(now time.Duration, err error) {
	switch s.phase {
	case campaigning:
		s.failure = err
		s.end(now)
	case leading:
		s.lose(now, err)
	}
}

// giveUp ends the campaign because its caller no longer waits, even if the tenure has just begun.
func (s *state) giveUp(now time.Duration, why error) {
	if s.phase != ending {
		s.failure, s.gaveUp = why, true
		s.end(now)
	}
}

// confirm reports whether the work may begin. A tenure that is lost before that is a campaign that has failed.
func (s *state) confirm(now time.Duration) bool {
	s.checkDeadline(now)
	switch {
	case s.loss == nil:
		return true
	case errors.Is(s.loss, failure.ErrClosed):
		s.failure = s.loss
	default:
		s.failure = requests.Unreached(s.name, fmt.Errorf("%w: %v", failure.ErrLateGrant, s.loss))
	}
	s.end(now)
	return false
}

// leave leaves the held key to its lease. The tenure goes on until its deadline, which no longer moves.
func (s *state) leave(now time.Duration) {
	s.checkDeadline(now)
	if s.phase == leading {
		s.left, s.askAt = true, clock.Never
		s.maybeWithdraw()
	}
}

// abandon is end that leaves the held key to its lease, also if the tenure is lost.
func (s *state) abandon(now time.Duration) {
	if s.phase != ending {
		s.left = true
		s.end(now)
	}
}

// takeLeftKey returns the key that end has left to its lease, so that the caller can release it, or else nil.
func (s *state) takeLeftKey(now time.Duration) *requests.Held {
	if !s.left {
		return nil
	}
	s.deadline = min(s.deadline, now)
	return s.held
}

// end gives everything back, except a key that is left to its lease. The work has returned, or will never begin.
func (s *state) end(now time.Duration) {
	s.checkDeadline(now)
	switch {
	case s.phase == ending:
		return
	case s.left:
	case s.phase == leading:
		s.release(opReleaseCheck, s.held)
	case s.held != nil:
		s.release(opRelease, s.held)
	}
	s.phase, s.askAt = ending, clock.Never
	if !s.left {
		s.deadline = min(s.deadline, now)
	}
	s.maybeWithdraw()
}

// checkDeadline ends a tenure whose deadline has passed, and releases its key at the limit.
func (s *state) checkDeadline(now time.Duration) {
	switch {
	case s.phase != leading || now < s.deadline:
	case s.deadline == s.limitAt:
		s.lose(now, fmt.Errorf("it has reached its limit of %v", s.limit))
	case s.left:
		s.lose(now, errLeftToLease)
	default:
		s.lose(now, errNoNextKey)
	}
	if s.releasesAtLimit() && now >= s.limitAt {
		s.release(opRelease, s.held)
		s.held = nil
	}
}

// releasesAtLimit reports whether a key is kept for the work of a lost tenure. The limit ends that.
func (s *state) releasesAtLimit() bool { return s.phase == lost && s.held != nil && !s.left }

// wantsKeys reports whether another grant is of any use.
func (s *state) wantsKeys() bool { return s.phase < lost && !s.left }

// lose ends the tenure for good.
func (s *state) lose(now time.Duration, why error) {
	if s.loss == nil {
		s.loss = why
	}
	s.phase, s.askAt, s.deadline = max(s.phase, lost), clock.Never, min(s.deadline, now)
	s.maybeWithdraw()
}

// changeKeys makes next the key that is held, and releases the last one with op.
func (s *state) changeKeys(op op, next *requests.Held) {
	s.release(op, s.held)
	s.held, s.at = next, 1-s.at
	s.deadline = min(next.Release.Deadline, s.limitAt)
	// Keys are also replaced just before the limit: one with under a second left would look like a candidate's.
	s.askAt = next.Release.Deadline - s.lease*2/3
}

// retry chooses where a candidate waits after err, or gives up at the end of its wait.
func (s *state) retry(now time.Duration, err error) {
	refusedKey := s.at
	if s.held != nil {
		refusedKey = 1 - s.at
		s.release(opRelease, s.held)
		s.held = nil
	}
	timeout := timeoutOf(err)
	switch {
	case now >= s.waitUntil:
		s.abort(now, err)
	case timeout != nil && timeout.HolderLeft > CandidateLease: // Only a leader has so long a lease.
		s.at, s.askAt = refusedKey, now
		s.tick(now)
	default: // Candidates in both queues would keep both keys held for ever.
		s.at, s.askAt = 0, now+candidatePause
	}
}

// maybeWithdraw ends an acquire that is no longer needed. It lets the releases finish first: by then a grant that was
// on its way has usually arrived, and is released before Lead returns and the program exits.
func (s *state) maybeWithdraw() {
	if !s.wantsKeys() && s.asking && !s.withdrawn && s.releasing == 0 {
		s.withdrawn = true
		s.actions = append(s.actions, action{op: opWithdraw})
	}
}

func (s *state) acquire(op op, index int, wait, lease time.Duration) {
	s.asking, s.askAt = true, clock.Never
	s.actions = append(s.actions, action{op: op, key: wire.LeadKey(s.name, index), wait: wait, lease: lease})
}

func (s *state) release(op op, t *requests.Held) {
	s.releasing++
	s.actions = append(s.actions, action{op: op, held: t})
}

// timeoutOf returns err if it says that another client holds the key, and otherwise nil.
func timeoutOf(err error) *requests.Refusal {
	if refusal, ok := err.(*requests.Refusal); ok && refusal.Kind == failure.ErrTimeout {
		return refusal
	}
	return nil
}
