package recovery

// Which seats of a marked roster found its successor. Safety needs only that they are a majority, and that each of them
// accepts the roster. The rest of this file chooses founders that will succeed, and spares a cluster that may go on.

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"time"

	"ticketing.internal/raft"
)

const (
	// SurvivorPatience is how long a process that has survived waits for a leader before it gives its cluster up.
	SurvivorPatience = 30 * time.Second
	// FoundingLimit is how long a process that founds the successor of a marked roster keeps other attempts away,
	// if its disk is quick. No rule of safety rests on it.
	FoundingLimit = 10 * time.Second
	// AttemptWrites is how many writes of a slow disk an attempt is given on top. Up to eight follow each other: two
	// for the hand-over, three on the founder that proposes, two on the others, and one for the first tokens.
	AttemptWrites = 10
)

// SeatSet has bit i set if seat i+1 is in it.
type SeatSet uint8

// SetOf returns the set of these seats.
func SetOf(seats ...raft.Seat) (set SeatSet) {
	for _, seat := range seats {
		if seat >= 1 && seat <= raft.MaxVoters {
			set |= 1 << (seat - 1)
		}
	}
	return set
}

// Has reports whether the seat is in the set.
func (set SeatSet) Has(seat raft.Seat) bool { return set&SetOf(seat) != 0 }

// Seats returns the seats in their order.
func (set SeatSet) Seats() (seats []raft.Seat) {
	for seat := raft.Seat(1); seat <= raft.MaxVoters; seat++ {
		if set.Has(seat) {
			seats = append(seats, seat)
		}
	}
	return seats
}

func (set SeatSet) count() int { return bits.OnesCount8(uint8(set)) }

// Blame returns the seats that the next attempt should leave out, in a roster of so many seats. These are the culprits
// of the attempt that has failed, and the seats that were left out before if a majority remains without them too.
// Otherwise two faulty seats could take turns for ever.
func Blame(culprits, before SeatSet, seats int) SeatSet {
	if both := culprits | before; 2*both.count() < seats {
		return both
	}
	return culprits
}

// needed returns how many homes it takes to found a successor of the newest roster.
func (s *Survey) needed() int {
	if s.Roster.Marked {
		return len(s.Roster.Seats)/2 + 1
	}
	return len(s.Roster.Seats)
}

// suffices reports whether so many homes could refound the newest roster.
func (s *Survey) suffices(set SeatSet) bool { return set != 0 && set.count() >= s.needed() }

// seatsWhere returns the seats of the newest roster that have answered, and whose answer is so.
func (s *Survey) seatsWhere(is func(raft.Seat, *Answer) bool) (set SeatSet) {
	for _, seat := range s.Without(0).Seats() {
		if a := s.seat(seat); a.Report != nil && is(seat, a) {
			set |= SetOf(seat)
		}
	}
	return set
}

// Without returns the seats of the newest roster that are not in set.
func (s *Survey) Without(set SeatSet) SeatSet { return (1<<len(s.Roster.Seats) - 1) &^ set }

// ConfirmedFounders returns the founders among the candidates that an earlier survey, which may be nil, has found in
// the same state. So a node in a crash loop blocks nothing. The set is empty if those candidates are too few.
func (s *Survey) ConfirmedFounders(earlier *Survey) SeatSet {
	if earlier == nil || !s.Roster.Equal(earlier.Roster) {
		return 0
	}
	if s.isStranded() && !earlier.isStranded() { // Just after a partition, a node still reports whom it missed.
		return 0
	}
	steady := s.candidates & s.seatsWhere(func(seat raft.Seat, a *Answer) bool {
		return earlier.candidates.Has(seat) && sameProcess(a.Report, earlier.seat(seat).Report)
	})
	return s.foundersAmong(steady)
}

// sameProcess reports whether two reports are of one process, whose part in Raft has not changed in between.
func sameProcess(a, b *Report) bool {
	return a.Self == b.Self && a.InRaft == b.InRaft && a.Configuration.Equal(b.Configuration)
}

// foundersAmong returns the candidates that are to found the successor, if nothing is in the way. Of all sets that are
// large enough, it is the one in which the fewest nodes avoid another, and then the fewest blame another. Blame counts
// less, because a seat may only have preferred another attempt. Next, the blame from outside the set decides: often
// only one node knows the culprit, and leaving that node out would not help. Among equals it is the largest set, and
// then the one with the lowest seats.
func (s *Survey) foundersAmong(candidates SeatSet) (best SeatSet) {
	fewest := 0
	for set := SeatSet(1); set <= candidates; set++ {
		if set&^candidates != 0 || !s.suffices(set) {
			continue
		}
		complaints := 0
		for _, seat := range candidates.Seats() {
			// One complaint outweighs all those of the next kind together.
			const weight = raft.MaxVoters * raft.MaxVoters
			o := s.seat(seat).Outlook
			avoided, blamed := (o.Avoids & set).count(), (o.Blames & set).count()
			if set.Has(seat) {
				complaints += weight * (weight*avoided + blamed)
			} else {
				complaints += blamed
			}
		}
		if best == 0 || complaints < fewest || complaints == fewest && set.count() > best.count() {
			best, fewest = set, complaints
		}
	}
	return best
}

// isBeingFounded reports whether an attempt is under way that may have a majority. Its other founders may be
// restarting, so every seat counts that is no candidate.
func (s *Survey) isBeingFounded() bool {
	return slices.ContainsFunc(s.Seats(), func(r *Report) bool {
		fellows := s.seatsWhere(func(_ raft.Seat, a *Answer) bool { return a.Founding && a.Domain == r.Domain })
		return r.Founding && s.suffices(fellows|s.Without(s.candidates))
	})
}

// isStranded reports whether the survivors are a quorum only with nodes that reach no majority, and the other seats
// could refound the cluster. Such a node answers surveys, but cannot ask for votes. If it has the longest log, it gives
// no vote either, so it counts as cut off.
func (s *Survey) isStranded() bool {
	reachesTooFew := func(r *Report) bool { return !s.suffices(s.Without(r.Outlook.Avoids)) }
	cutOff := s.seatsWhere(func(_ raft.Seat, a *Answer) bool { return reachesTooFew(a.Report) })
	others := &Survey{reports: slices.DeleteFunc(slices.Clone(s.reports), reachesTooFew)}
	return s.leaderSeenAt == nil && s.suffices(s.candidates&^cutOff) &&
		slices.ContainsFunc(s.reports, s.hasQuorum) && !slices.ContainsFunc(s.reports, others.hasQuorum)
}

// survivorsMayGoOn reports whether the seats that are silent or cut off could still give a survivor a quorum, and that
// survivor has not waited for them long enough.
func (s *Survey) survivorsMayGoOn() bool {
	someAreAway := s.Silent != 0 || s.isStranded()
	return slices.ContainsFunc(s.Seats(), func(r *Report) bool {
		fellows := s.seatsWhere(func(_ raft.Seat, a *Answer) bool { return a.InRaft && a.Domain == r.Domain })
		waited := time.Duration(r.Outlook.LeaderlessMillis) * time.Millisecond
		return r.InRaft && someAreAway && s.suffices(fellows|s.Silent) && waited < SurvivorPatience
	})
}

// tooFewFounders names each seat of a marked roster that is left out, and the way out if silent seats cannot help.
func (s *Survey) tooFewFounders(leftOut []raft.Seat) *Obstacle {
	var reasons []string
	for _, seat := range leftOut {
		reasons = append(reasons, s.whyLeftOut(seat))
	}
	why := fmt.Sprintf("%d of its %d seats must take part, but %s", s.needed(), len(s.Roster.Seats),
		strings.Join(reasons, "; "))
	if !s.suffices(s.homes | s.Silent) {
		why += "; if the cluster runs nowhere else, " + afterLoss
	}
	return &Obstacle{Seat: leftOut[0], Why: why}
}
