package raft

import (
	"slices"
	"time"
)

// Only one replacement runs at a time. So a learner that the leader cannot reach would keep every restarted node out,
// until the next failure ends the cluster. Such a learner is displaced by a seat that waits, and then has to back off.
const (
	// displaceAfter is how long a learner may be silent while another process waits for a seat.
	displaceAfter = 5 * time.Second
	// claimLasts is how long a process counts as waiting after it has asked. It asks again within 5 s.
	claimLasts = 8 * time.Second
	// The back-off of a learner that was given up for its silence doubles from the first of these to the second.
	minBackOff = 10 * time.Second
	maxBackOff = time.Minute
)

// claim is a leader's note that a process waits for a seat whose voter is down.
type claim struct {
	seat  Seat
	until uint64 // The claim ends at this tick.
}

// backOff keeps a state directory out whose learner was given up for its silence. The directory's marker lists that
// incarnation, so the back-off outlives a restart. It does not hit another directory that asks for the same seat.
// Every member keeps it, as it keeps a pace.
type backOff struct {
	learner Incarnation
	until   uint64 // The back-off ends at this tick.
	pause   uint64 // pause is in ticks.
}

// noteClaim takes a request that is in order, except that a replacement is under way. It reports whether that
// replacement is about to be given up for the request.
func (n *Node) noteClaim(c *Control) bool {
	silent := n.hasSilentLearner()
	switch c.Kind {
	case ControlRejoin:
		if n.isPaced(c) {
			return false
		}
	case ControlPrepare: // An operator asks only once, so a request that is refused must have no effect later.
		voter := n.registry.Voter(c.Seat)
		if !silent || voter == nil || !n.isSilent(voter.Member) {
			return false
		}
	}
	n.reign.claim = claim{seat: c.Seat, until: n.now + n.ticks(claimLasts)}
	return silent
}

// claimant returns the seat for which a process waits, or 0.
func (n *Node) claimant() Seat {
	if n.now >= n.reign.claim.until {
		return 0
	}
	return n.reign.claim.seat
}

// hasSilentLearner reports whether the replacement under way has a learner that may be displaced.
func (n *Node) hasSilentLearner() bool {
	rep := n.registry.Replacement
	return rep != nil && rep.Admitted() && !rep.Joint && n.isSilent(rep.Newcomer)
}

func (n *Node) isSilent(m Member) bool { return n.now-n.ackedAtOf(m) >= n.ticks(displaceAfter) }

// BackOff returns how long the rejoin c has to wait here, because a learner of the same state directory did not answer
// the leader. It is 0 if c need not wait for that reason.
func (n *Node) BackOff(c *Control) time.Duration {
	b := n.backOffs[c.Seat]
	if n.now >= b.until || !slices.ContainsFunc(c.Marker, func(m Member) bool { return m.Incarnation == b.learner }) {
		return 0
	}
	return time.Duration(b.until-n.now) * n.cfg.Tick
}

// noteOutcome follows a Control entry that was applied, and has ended a replacement.
func (n *Node) noteOutcome(c *Control, o *Outcome) {
	switch {
	case o.Reason != 0:
	case c.Kind == ControlFinal:
		delete(n.backOffs, o.Seat)
	case c.Kind == ControlAbort && c.Cause == AbortSilent:
		pause := min(max(2*n.backOffs[o.Seat].pause, n.ticks(minBackOff)), n.ticks(maxBackOff))
		n.backOffs[o.Seat] = backOff{learner: o.Retired.Incarnation, until: n.now + pause, pause: pause}
	}
}
