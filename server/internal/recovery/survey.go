package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

const (
	// Validity is how long the nodes have to start again and find each other, if their disks are quick.
	Validity = 2 * time.Minute
	// clockSlack is how far a node's clock may be behind the founder's.
	clockSlack = time.Minute
	// maxSkew is how far the clocks may differ at the survey. It leaves time for what follows.
	maxSkew = 50 * time.Second
	// maxAddresses bounds how many addresses one survey asks.
	maxAddresses = 64
)

// Answer is what has come back from one address.
type Answer struct {
	Addr       string
	*Report          // Report is nil if none has come.
	Err        error // Err says why there is no report.
	skewMillis int64 // The node's clock is this far ahead of the asker's.
}

// Survey is one round of questions to all seats. The zero value has asked nobody. Add keeps all fields up to date.
type Survey struct {
	Answers      []Answer
	Roster       raft.Roster // Roster is the newest that a node has reported. It is zero if none has.
	reports      []*Report
	leaderSeenAt *Answer // leaderSeenAt is the answer of the lowest seat that knows a leader, or nil.

	// These are seats of the Roster.
	Silent     SeatSet // These seats have not answered.
	homes      SeatSet // The state directories of these seats answer, and accept the roster.
	candidates SeatSet // These seats are homes that can take a credential now.

	began int64 // began is in monotonic ns.
}

// Obstacle is why a cluster cannot be refounded now.
type Obstacle struct {
	Alive bool      // The cluster has a leader, or its processes may still elect one.
	Seat  raft.Seat // Seat is the seat that stands in the way, or 0 for none in particular.
	Why   string    // Why gives the reason, and says what to do.

	NewCluster bool // An operator has begun to make a new cluster in its place.
	Passes     bool // The obstacle passes by itself within seconds.
}

// BeingFounded is the obstacle while an attempt is under way.
const BeingFounded = "the cluster is being refounded already, which takes longer on slow disks: wait"

// Unasked returns the addresses to be asked next: those of first and of the newest roster that have no answer yet. The
// survey is complete when there are none. A node that had begun a replacement adds where its newcomer may be, for that
// may be the only one that has written the next roster.
func (s *Survey) Unasked(first []string) (addrs []string) {
	wanted := slices.Clone(first)
	for _, seat := range s.Roster.Seats {
		wanted = append(wanted, seat.PeerAddr)
	}
	for _, r := range s.reports {
		wanted = append(wanted, r.LookAt...)
	}
	for _, addr := range wanted {
		if s.At(addr) == nil && !slices.Contains(addrs, addr) && len(s.Answers)+len(addrs) < maxAddresses {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// Add takes the reply from addr, or the error in its place. nowMillis is the asker's clock, in Unix ms.
func (s *Survey) Add(addr string, reply *wire.ControlReply, err error, nowMillis int64) {
	a := Answer{Addr: addr, Err: err}
	if err == nil {
		a.Report, a.Err = DecodeReport(reply.Data)
	}
	if a.Report != nil {
		a.skewMillis = a.WallMillis - nowMillis
		s.reports = append(s.reports, a.Report)
		if a.HearsLeader && (s.leaderSeenAt == nil || a.Seat < s.leaderSeenAt.Seat) {
			s.leaderSeenAt = &a
		}
	}
	s.Answers = append(s.Answers, a)
	s.Roster = s.newest().Roster
	s.Silent = s.Without(s.seatsWhere(func(raft.Seat, *Answer) bool { return true }))
	s.homes = s.seatsWhere(func(seat raft.Seat, _ *Answer) bool { return s.whyNotHome(seat) == "" })
	s.candidates = s.homes & s.seatsWhere(func(_ raft.Seat, a *Answer) bool { return a.whyUnavailable() == "" })
}

// At returns the answer from addr, or nil if it was not asked.
func (s *Survey) At(addr string) *Answer {
	if i := slices.IndexFunc(s.Answers, func(a Answer) bool { return a.Addr == addr }); i >= 0 {
		return &s.Answers[i]
	}
	return nil
}

// seat returns the answer of a seat of the newest roster. A seat that was not asked counts as silent.
func (s *Survey) seat(seat raft.Seat) *Answer {
	addr := s.Roster.Seats[seat-1].PeerAddr
	return cmp.Or(s.At(addr), &Answer{Addr: addr})
}

// newest returns the report with the newest roster, or an empty one. Rosters that share no home belong to different
// clusters, so their generations say nothing. Of those it takes the one that lacks the fewest homes for a majority.
func (s *Survey) newest() *Report {
	newest, best := new(Report), 0
	for _, r := range s.reports {
		outdated := slices.ContainsFunc(s.reports, func(o *Report) bool { return follows(o.Roster, r.Roster) })
		if r.Roster.IsZero() || outdated {
			continue
		}
		surplus := -len(r.Roster.Seats)
		for _, seat := range r.Roster.Seats {
			if a := s.At(seat.PeerAddr); a != nil && a.Report != nil && a.isIn(r.Roster) {
				surplus += 2
			}
		}
		if newest.Roster.IsZero() || surplus > best {
			newest, best = r, surplus
		}
	}
	return newest
}

// follows reports whether later is a newer roster of the same cluster as earlier.
func follows(later, earlier raft.Roster) bool {
	shared := func(seat raft.RosterSeat) bool {
		return slices.ContainsFunc(earlier.Seats, func(o raft.RosterSeat) bool { return o.Home == seat.Home })
	}
	return later.Generation > earlier.Generation && slices.ContainsFunc(later.Seats, shared)
}

// Seats returns the reports of the newest roster's seats, in their order. One that did not answer is left out.
func (s *Survey) Seats() []*Report { return s.reportsOf(s.Without(s.Silent)) }

// MostAreSilent reports whether a majority of the seats has given no report. The asker may be the one that is cut off.
func (s *Survey) MostAreSilent() bool { return 2*s.Silent.count() > len(s.Roster.Seats) }

// Obstacle says why the cluster cannot be refounded by this complete survey. It is nil if it can.
//
// If a node waits for a new cluster, that is the obstacle that is named. Advice about the others would lead the
// operator away from the cluster that they are making.
func (s *Survey) Obstacle() *Obstacle {
	if life := s.signOfLife(); life != nil && !s.isStranded() {
		return life
	}
	first := s.lossObstacle()
	if first == nil {
		return nil
	}
	for _, a := range s.Answers {
		awaits := a.Report != nil && strings.HasPrefix(a.Busy, AwaitsNewCluster)
		if awaits && (!first.NewCluster || a.Seat < first.Seat) { // The order of the answers differs each time.
			why := fmt.Sprintf("seat %d (%s) %s", a.Seat, a.Addr, a.Busy)
			first = &Obstacle{Seat: a.Seat, NewCluster: true, Why: why}
		}
	}
	return first
}

// lossObstacle says why the seats of a lost cluster cannot found a successor now. It is nil if they can.
func (s *Survey) lossObstacle() *Obstacle {
	switch leftOut := s.Without(s.candidates).Seats(); {
	case s.Roster.IsZero():
		why := "no node that answers knows the cluster's machines"
		if len(s.reports) > 1 || len(s.reports) == len(s.Answers) { // A node that hears only itself may be cut off.
			why += ": the cluster never formed, or not all of its nodes were upgraded; if it is lost, " + afterLoss
		}
		return &Obstacle{Why: why}
	case !s.Roster.Marked && len(leftOut) > 0:
		return s.missingSeat(leftOut[0])
	case s.isBeingFounded():
		return &Obstacle{Passes: s.Roster.Marked, Why: BeingFounded}
	case !s.suffices(s.candidates):
		return s.tooFewFounders(leftOut)
	case s.survivorsMayGoOn():
		return &Obstacle{Passes: true, Why: fmt.Sprintf("some nodes may only be cut off, and the cluster would "+
			"then go on: wait until the nodes that survived have had no leader for %v", SurvivorPatience)}
	}
	return nil
}

// afterLoss is the way out where a cluster cannot be refounded.
const afterLoss = "make a new cluster with `ticketing cluster bootstrap --after-loss`"

// LeadsElsewhere reports whether nodes know a leader, and none of these nodes is in the domain own.
func (s *Survey) LeadsElsewhere(own raft.Domain) bool {
	return s.leaderSeenAt != nil &&
		!slices.ContainsFunc(s.reports, func(r *Report) bool { return r.HearsLeader && r.Domain == own })
}

// SuccessorFor returns the report of a node that knows a leader of another domain than own's, whose marked roster
// names own's home. It returns nil if there is none, or if own's domain has a leader too.
func (s *Survey) SuccessorFor(own *Report) *Report {
	for _, r := range s.reports {
		if r.HearsLeader && r.Roster.Marked && own.isIn(r.Roster) && s.LeadsElsewhere(own.Domain) {
			return r
		}
	}
	return nil
}

// HasSeatElsewhere reports whether only another domain than own's has a leader, and its marked roster has own's seat at
// own's address.
func (s *Survey) HasSeatElsewhere(own *Report) bool {
	hasSeat := func(r *Report) bool {
		seats := r.Roster.Seats
		return r.HearsLeader && r.Roster.Marked && int(own.Seat) <= len(seats) &&
			seats[own.Seat-1].PeerAddr == own.Standing.PeerAddr
	}
	return s.LeadsElsewhere(own.Domain) && slices.ContainsFunc(s.reports, hasSeat)
}

// signOfLife returns the obstacle of a cluster that has a leader, or enough processes to elect one.
func (s *Survey) signOfLife() *Obstacle {
	if a := s.leaderSeenAt; a != nil {
		why := fmt.Sprintf("the cluster is not lost: seat %d (%s) knows a leader", a.Seat, a.Addr)
		return &Obstacle{Alive: true, Seat: a.Seat, Why: why}
	}
	if !slices.ContainsFunc(s.reports, s.hasQuorum) {
		return nil
	}
	// A process with a joint or final entry votes for no process that lacks it. So the older configuration may have its
	// majority and still elect nobody. The survivors must then end, because a bootstrap waits while they may elect a
	// leader.
	if slices.ContainsFunc(s.reports, s.isStuckAhead) {
		return &Obstacle{Alive: true, Why: "a replacement was interrupted, and too few of the processes that took " +
			"part in it answer: start all machines, and repair the network between them; if that brings no leader " +
			"within a minute, and if the cluster runs nowhere else, restart all nodes at once, and then " +
			afterLoss}
	}
	return &Obstacle{Alive: true, Why: "the cluster is not lost: a majority of its processes still runs; " +
		"repair the network between them, and restart none"}
}

// isStuckAhead reports whether r has no quorum, and has got further in a replacement than a process that has one.
func (s *Survey) isStuckAhead(r *Report) bool {
	isBehind := func(o *Report) bool {
		return o.Domain == r.Domain && o.newestVoter() < r.newestVoter() && s.hasQuorum(o)
	}
	return !s.hasQuorum(r) && (r.Configuration.Joint() || slices.ContainsFunc(s.reports, isBehind))
}

// newestVoter returns the highest NodeID among the voters, which each replacement raises.
func (r *Report) newestVoter() (id raft.NodeID) {
	for _, m := range r.Configuration.Voters {
		id = max(id, m.NodeID)
	}
	return id
}

// hasQuorum reports whether the processes that answer are a majority of each half of r's configuration.
func (s *Survey) hasQuorum(r *Report) bool {
	majority := func(voters []raft.Member) bool {
		running := slices.DeleteFunc(slices.Clone(voters), func(m raft.Member) bool {
			return !slices.ContainsFunc(s.reports, func(o *Report) bool { return o.InRaft && o.Self == m })
		})
		return 2*len(running) > len(voters)
	}
	c := r.Configuration
	return majority(c.Voters) && (!c.Joint() || majority(c.Next))
}

// missingSeat names a seat that is no candidate, where all seats must take part, and the way out.
func (s *Survey) missingSeat(seat raft.Seat) *Obstacle {
	why := s.whyLeftOut(seat)
	switch a := s.seat(seat); {
	case s.homes.Has(seat) || s.MostAreSilent():
	case a.Report == nil:
		why += "; if its machine or disk is gone for good, and the cluster runs nowhere else, " + afterLoss
	default:
		why += "; if the cluster runs nowhere else, " + afterLoss
	}
	return &Obstacle{Seat: seat, Why: why}
}

// whyLeftOut names a seat that is no candidate, and says why it is none.
func (s *Survey) whyLeftOut(seat raft.Seat) string {
	a := s.seat(seat)
	return fmt.Sprintf("seat %d (%s) %s", seat, a.Addr, cmp.Or(s.whyNotHome(seat), a.whyUnavailable()))
}

// whyNotHome says why a seat's answer is not that of its home, which accepts the newest roster. It is "" if it is.
func (s *Survey) whyNotHome(seat raft.Seat) string {
	a := s.seat(seat)
	switch {
	case a.Report == nil:
		return "could not be asked"
	case a.Seat != seat:
		return fmt.Sprintf("leads to the node of seat %d: correct the address", a.Seat)
	}
	return a.Refusal(s.Roster)
}

// whyUnavailable says why the node cannot take any credential now. It is "" if it can, or has not answered.
func (a *Answer) whyUnavailable() string {
	switch {
	case a.Report != nil && a.Busy != "":
		return a.Busy
	case max(a.skewMillis, -a.skewMillis) > maxSkew.Milliseconds():
		return fmt.Sprintf("has a clock that is more than %v away from this machine's: set the clocks", maxSkew)
	}
	return ""
}

// Replaced reports whether a node that has stayed from own's roster knows that another home has taken own's seat.
func (s *Survey) Replaced(own *Report) bool {
	return own.isIn(own.Roster) && slices.ContainsFunc(s.reports, func(r *Report) bool {
		return r.isIn(own.Roster) && r.Roster.Generation > own.Roster.Generation && !own.isIn(r.Roster)
	})
}

// request makes a request to the process that has given the answer, and is to have that seat.
func (a *Answer) request(seat raft.Seat, kind wire.ControlKind, credential string) *Request {
	self := wire.PeerPair{NodeID: uint32(a.Self.NodeID), Incarnation: a.Self.Incarnation}
	control := &wire.ControlRequest{Kind: kind, Self: self, Credential: credential}
	return &Request{Seat: seat, Addr: a.Addr, Control: control}
}

// handOver makes the credential c, and returns a request for each of its seats that is not vacant, the highest seat
// first. They must not be sent if there is an error.
func (s *Survey) handOver(
	c *auth.BootstrapCredential, secrets *auth.ClusterSecrets, kind wire.ControlKind,
) (requests []*Request, err error) {
	credential, err := c.Mint(secrets)
	if err != nil {
		err = fmt.Errorf("making the credential of the new cluster: %w", err)
	}
	for _, at := range slices.Backward(c.Seats) {
		if seat := raft.Seat(at.Seat); !SeatSet(c.VacantSeats).Has(seat) {
			requests = append(requests, s.At(at.PeerAddr).request(seat, kind, credential))
		}
	}
	return requests, err
}

// Found makes the credential of the successor, and returns its handOver to the founders. domain is 16 random bytes,
// nowMillis the clock in Unix ms, and validity how long the credential holds.
func (s *Survey) Found(
	founders SeatSet, secrets *auth.ClusterSecrets, domain raft.Domain, nowMillis int64, validity time.Duration,
) ([]*Request, error) {
	c := &auth.BootstrapCredential{
		Domain: domain, TokenBase: raft.ClockTokenBase(nowMillis), AfterLoss: true,
		NotBeforeMillis: nowMillis - clockSlack.Milliseconds(), NotAfterMillis: nowMillis + validity.Milliseconds(),
		MaxLeaseMillis: s.highestMaxLease(founders), Generation: s.Roster.Generation, Marked: s.Roster.Marked,
		VacantSeats: uint8(s.Without(founders)),
	}
	for i, seat := range s.Roster.Seats {
		c.Seats = append(c.Seats, auth.CredentialSeat{Seat: uint8(i + 1), PeerAddr: seat.PeerAddr})
		c.Homes = append(c.Homes, seat.Home)
	}
	for _, r := range s.reportsOf(founders) {
		c.TokenBase = max(c.TokenBase, r.TokenMark)
	}
	return s.handOver(c, secrets, wire.ControlFound)
}

// highestMaxLease returns the limit of a successor. The homes differ after a change that did not reach every disk. Only
// the highest limit is sure to cover the leases that may run. A founder without a roster may not know the limit.
func (s *Survey) highestMaxLease(founders SeatSet) uint32 {
	highest := s.newest()
	for _, r := range s.reportsOf(founders) {
		if !r.Roster.IsZero() && r.KnownMaxLease() > highest.KnownMaxLease() {
			highest = r
		}
	}
	return highest.MaxLeaseMillis
}
