package lead

import (
	"errors"
	"fmt"
	"time"

	"ticketing.internal/client/internal/clock"
	"ticketing.internal/client/internal/failure"
	"ticketing.internal/client/internal/requests"
)

const (
	// askEvery is the shortest time between two acquires of a campaign. A server may answer T early.
	askEvery = 100 * time.Millisecond

	// maxWait bounds one acquire. A grant's deadline is early by a thousandth of the time in the queue, so after a much
	// longer wait nothing would be left of the short lease that a standby gets.
	maxWait = 10 * time.Minute
)

// step is what a campaign wants to have done next.
type step uint8

const (
	stepAsk     step = iota // Send the acquire that ask describes. The outcome goes to granted or refused.
	stepExtend              // Extend a short lease to the full one. The outcome goes to granted or refused.
	stepRelease             // Release a grant that cannot be used. The outcome goes to released.
	stepRest                // Wait until restUntil, and then call rested, or call refused to give up.
	stepWon                 // The work may begin.
	stepFailed              // The campaign is over, and err says why.
)

// campaign decides how a standby becomes the leader. It has one request under way at most.
type campaign struct {
	name      string
	began     time.Duration
	waitUntil time.Duration // waitUntil is clock.Never for a wait of Forever.

	next      step
	askedAt   time.Duration // The last acquire was made at this time.
	restUntil time.Duration
	wonAt     time.Duration

	err          error // err says why the last attempt has failed.
	isHopeless   bool  // No attempt follows the one that has failed with err.
	keyMayRemain bool  // A release was not confirmed, so this campaign may still hold the key.
}

func newCampaign(terms Terms, now time.Duration) campaign {
	c := campaign{name: terms.Name, began: now, waitUntil: clock.Never}
	if terms.Wait != Forever {
		c.waitUntil = now + terms.Wait
	}
	return c
}

// ask returns the wait and the age of the acquire that is sent now. An acquire that may wait is never sent as one that
// may not.
func (c *campaign) ask(now time.Duration) (wait, age time.Duration) {
	c.askedAt = now
	if c.waitUntil == c.began {
		return 0, 0
	}
	return min(max(c.waitUntil-now, time.Millisecond), maxWait), now - c.began
}

// granted takes the deadline of an acquire or an extension. A short lease is extended even if the wait is over.
func (c *campaign) granted(now, deadline time.Duration, isShort bool) {
	switch {
	case now >= deadline: // This process was paused.
		c.next, c.err = stepRelease, requests.Unreached(c.name, failure.ErrLateGrant)
	case isShort:
		c.next = stepExtend
	default:
		c.next, c.wonAt = stepWon, now
	}
}

// refused takes the error of the present step. isHopeless says that the caller has gone, or that err cannot pass.
func (c *campaign) refused(now time.Duration, err error, isHopeless bool) {
	c.err, c.isHopeless = err, isHopeless
	if c.next == stepAsk || c.next == stepRest {
		c.retry(now)
		return
	}
	c.next = stepRelease
	if !isHopeless { // The T of an extension shows no other holder, and a lost extension leaves nothing behind.
		c.err = requests.Unreached(c.name, failure.ErrLateGrant)
	}
}

// released takes the outcome of stepRelease.
func (c *campaign) released(now time.Duration, err error) {
	c.keyMayRemain = c.keyMayRemain || errors.Is(err, failure.ErrUnconfirmed)
	c.retry(now)
}

// rested ends stepRest.
func (c *campaign) rested(now time.Duration) {
	c.next = stepAsk
	if now >= c.waitUntil {
		c.next = stepFailed
	}
}

// retry follows an attempt that has failed, and holds nothing.
func (c *campaign) retry(now time.Duration) {
	if c.isHopeless || now >= c.waitUntil {
		c.next = stepFailed
		return
	}
	c.next, c.restUntil = stepRest, min(c.askedAt+askEvery, c.waitUntil)
}

// interrupted returns the error of a campaign whose caller has given up for that reason, while a step ended with err.
func interrupted(reason, err error) error {
	refusal, _ := errors.AsType[*requests.Refusal](err)
	switch {
	case refusal == nil:
	case refusal.Kind == failure.ErrIndeterminate: // The caller learns that the acquire was sent.
		refusal.Cause, refusal.GaveUp, refusal.Cancelled = reason, nil, true
		return refusal
	case refusal.Refuser != "":
		return fmt.Errorf("%w: the server's last refusal was %w", reason, refusal.Code)
	}
	return reason
}
