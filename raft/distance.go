package raft

import (
	"math"
	"time"
)

// A wait for an answer lasts an election timeout, or two measured round trips if that is longer. A wait for the next
// message of a stream does not grow, because heartbeats and their replies come as often over a long way as over a
// short one. Safety does not rely on any of these times.

const (
	// longestPatience bounds the wait for a distant member.
	longestPatience = 5 * time.Second
	// youngRoundTrips is for how many round trips a new leader expects pauses between the answers.
	youngRoundTrips = 12
)

// patience is how long this node would wait for an answer because of the distance: two round trips, in ticks.
type patience struct {
	with     map[Member]uint64 // for each other member that answers pings
	majority uint64            // for the nearest majority, or 0 if no majority answers pings
}

// SetDistances tells how far away the other members are. It calls roundTrip for each of them, whose ok is false for a
// member that does not answer pings. The driver calls it about once a second, so that waits follow the network.
func (n *Node) SetDistances(roundTrip func(Member) (d time.Duration, ok bool)) {
	n.patience = patience{with: map[Member]uint64{}}
	var farthestRival time.Duration
	for i := range n.registry.Members {
		member := n.registry.Members[i].Member
		d, ok := roundTrip(member)
		if !ok || member == n.self {
			continue
		}
		n.patience.with[member] = n.ticks(min(2*max(d, 0), longestPatience))
		if member != n.leader {
			farthestRival = max(farthestRival, d)
		}
	}
	n.SetRoundTrip(farthestRival)
	if !n.promotable() {
		return
	}
	if nearness := quorum(n.confs.current().conf, n.nearness); nearness > 0 {
		n.patience.majority = math.MaxUint64 - nearness
	}
}

// nearness is the larger the nearer a member is. It is 0 for a member that does not answer pings.
func (n *Node) nearness(m Member) uint64 {
	wait, answers := n.patience.with[m]
	if !answers && m != n.self {
		return 0
	}
	return math.MaxUint64 - wait
}

// electionDueAt returns the tick at which this node asks for pre-votes.
//
// A node without a leader waits for the outcome of an election, so two round trips take the place of the election
// timeout in electionAt. That is worked out here and not when the timer is set, so that it ends with the lag.
func (n *Node) electionDueAt() uint64 {
	roundTrip := n.patience.majority / 2
	votesComeInTime := roundTrip < n.electionTicks*4/5 // A longer wait would then only put off the next attempt.
	if votesComeInTime || !n.leader.IsZero() {
		return n.electionAt
	}
	return n.electionAt + n.patience.majority - n.electionTicks
}

// quorumPatience returns for how many ticks this leader may hear no majority.
//
// The first answers to a new leader take a round trip, and the next come in bursts a round trip apart, until TCP has
// widened its window. Both the votes and the pings must show the lag, because either may be from before its end.
func (n *Node) quorumPatience() uint64 {
	r := &n.reign
	isYoung := n.now-r.beganAt < youngRoundTrips*r.votesTook
	if !isYoung {
		return n.electionTicks
	}
	return max(n.electionTicks, min(2*r.votesTook, n.patience.majority))
}
