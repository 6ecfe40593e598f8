package succession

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

// needed returns how many homes it takes to found a successor of roster.
func needed(roster raft.Roster) int {
	if roster.Marked {
		return len(roster.Seats)/2 + 1
	}
	return len(roster.Seats)
}

// seatsWhere returns the seats of the newest roster whose answer is so. The answer is nil if the seat was not asked.
func (s *Survey) seatsWhere(is func(raft.Seat, *Answer) bool) (set SeatSet) {
	for i, at := range s.Roster().Seats {
		if seat := raft.Seat(i + 1); is(seat, s.At(at.PeerAddr)) {
			set |= SetOf(seat)
		}
	}
	return set
}

// Silent returns the seats of the newest roster that have not answered.
func (s *Survey) Silent() SeatSet {
	return s.seatsWhere(func(_ raft.Seat, a *Answer) bool { return a == nil || a.Report == nil })
}

// homes returns the seats whose state directory answers, and accepts the newest roster.
func (s *Survey) homes() SeatSet {
	roster := s.Roster()
	return s.seatsWhere(func(seat raft.Seat, a *Answer) bool { return a.whyNotHome(seat, roster) == "" })
}

// homesSuffice reports whether the nodes at these addresses hold homes that could refound the newest roster: a majority
// of a marked one, or all of another. Nil stands for all addresses.
func (s *Survey) homesSuffice(among []string) bool {
	listed := s.seatsWhere(func(_ raft.Seat, a *Answer) bool {
		return a != nil && (among == nil || slices.Contains(among, a.Addr))
	})
	roster := s.Roster()
	return !roster.IsZero() && (s.homes()&listed).count() >= needed(roster)
}

// candidates returns the homes that can take a credential now.
func (s *Survey) candidates() SeatSet {
	homes := s.homes()
	return s.seatsWhere(func(seat raft.Seat, a *Answer) bool { return homes.Has(seat) && a.whyUnavailable() == "" })
}

// ConfirmedFounders is Founders among the candidates that an earlier survey, which may be nil, has found in the same
// state. So a node in a crash loop blocks nothing. The set is empty if those candidates are too few.
func (s *Survey) ConfirmedFounders(earlier *Survey) SeatSet {
	roster := s.Roster()
	if earlier == nil || roster.IsZero() || !roster.Equal(earlier.Roster()) {
		return 0
	}
	both := s.candidates() & earlier.candidates()
	steady := s.seatsWhere(func(seat raft.Seat, a *Answer) bool {
		return both.Has(seat) && sameProcess(a.Report, earlier.At(a.Addr).Report)
	})
	return s.foundersAmong(steady)
}

// sameProcess reports whether two reports are of one process, whose part in Raft has not changed in between.
func sameProcess(a, b *Report) bool {
	return a.Self == b.Self && a.InRaft == b.InRaft && a.Configuration.Equal(b.Configuration)
}

// Founders returns the seats that are to found the successor, by a survey without an obstacle. Of all sets that are
// large enough, it is the one in which the fewest nodes avoid another, and then the fewest blame another. Blame counts
// less, because a seat may only have preferred another attempt. Next, the blame from outside the set decides: often
// only one node knows the culprit, and leaving that node out would not help. Among equals it is the largest set, and
// then the one with the lowest seats.
func (s *Survey) Founders() SeatSet { return s.foundersAmong(s.candidates()) }

func (s *Survey) foundersAmong(candidates SeatSet) (best SeatSet) {
	roster, fewest := s.Roster(), 0
	for set := SeatSet(1); set <= candidates; set++ {
		if set&^candidates != 0 || set.count() < needed(roster) {
			continue
		}
		complaints := 0
		for _, seat := range candidates.Seats() {
			const weight = raft.MaxVoters * raft.MaxVoters // more than all complaints of the next kind together
			o := s.At(roster.Seats[seat-1].PeerAddr).Report.outlook()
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

// majorityObstacle says why no majority of a marked roster can found a successor now. It is nil if one can.
func (s *Survey) majorityObstacle() *Obstacle {
	roster, candidates := s.Roster(), s.candidates()
	switch {
	case s.isBeingFounded():
		return &Obstacle{Passes: true, Why: BeingFounded}
	case candidates.count() < needed(roster):
		return s.tooFewFounders()
	case s.survivorsMayGoOn():
		return &Obstacle{Passes: true, Why: fmt.Sprintf("the nodes that do not answer may only be cut off, and the "+
			"cluster would then go on: wait until the nodes that survived have had no leader for %v", SurvivorPatience)}
	}
	return nil
}

// isBeingFounded reports whether an attempt is under way that may have a majority. Its other founders may be
// restarting, so every seat counts that is no candidate.
func (s *Survey) isBeingFounded() bool {
	candidates := s.candidates()
	return slices.ContainsFunc(s.Seats(), func(r *Report) bool {
		inAttempt := s.seatsWhere(func(seat raft.Seat, a *Answer) bool {
			return !candidates.Has(seat) || a.Report.Founding && a.Report.Domain == r.Domain
		})
		return r.Founding && inAttempt.count() >= needed(s.Roster())
	})
}

// survivorsMayGoOn reports whether the silent seats could still give a survivor a quorum, and that survivor has not
// waited for them long enough.
func (s *Survey) survivorsMayGoOn() bool {
	silent := s.Silent()
	return slices.ContainsFunc(s.Seats(), func(r *Report) bool {
		running := s.seatsWhere(func(seat raft.Seat, a *Answer) bool {
			return silent.Has(seat) || a.Report.InRaft && a.Report.Domain == r.Domain
		})
		waited := time.Duration(r.outlook().LeaderlessMillis) * time.Millisecond
		return r.InRaft && silent != 0 && running.count() >= needed(s.Roster()) && waited < SurvivorPatience
	})
}

// tooFewFounders names each seat that is left out, and the way out if these seats cannot be brought back.
func (s *Survey) tooFewFounders() *Obstacle {
	roster, o := s.Roster(), new(Obstacle)
	var reasons []string
	for _, seat := range (SetOf(1, 2, 3, 4, 5) >> (raft.MaxVoters - len(roster.Seats)) &^ s.candidates()).Seats() {
		addr := roster.Seats[seat-1].PeerAddr
		why := s.At(addr).whyNotHome(seat, roster)
		if why == "" {
			why = s.At(addr).whyUnavailable()
		}
		if o.Seat == 0 {
			o.Seat = seat
		}
		reasons = append(reasons, fmt.Sprintf("seat %d (%s) %s", seat, addr, why))
	}
	o.Why = fmt.Sprintf("%d of its %d seats must take part, but %s", needed(roster), len(roster.Seats),
		strings.Join(reasons, "; "))
	switch homes := s.homes(); {
	case homes.count() >= needed(roster):
	case (homes | s.Silent()).count() >= needed(roster):
		o.Why += "; if those machines or disks are gone for good, and the cluster runs nowhere else, set up the " +
			"missing machines, and " + s.afterLoss()
	default:
		o.Why += "; if the cluster runs nowhere else, " + s.afterLoss()
	}
	return o
}
