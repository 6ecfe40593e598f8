package succession

import (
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
	Report     *Report // nil: there is none
	Err        error   // why not
	Older      bool    // the node there runs a version without surveys
	skewMillis int64   // how far its clock is ahead of the asker's
}

// Survey is one round of questions to all seats. The zero value has asked nobody.
type Survey struct {
	Answers []Answer

	began int64 // mono ns
}

// Obstacle is why a cluster cannot be refounded now.
type Obstacle struct {
	Alive bool      // the cluster is not lost
	Seat  raft.Seat // that stands in the way; 0: none in particular
	Why   string    // and what to do

	NewCluster bool // an operator has begun to make a new cluster in its place
	Passes     bool // it passes by itself within seconds
}

// BeingFounded is the obstacle while an attempt is under way.
const BeingFounded = "the cluster is being refounded already: wait, and check that the nodes reach each other"

// Unasked returns the addresses to be asked next: those of first and of the newest roster that have no answer yet. The
// survey is complete when there are none. A node that had begun a replacement adds where its newcomer may be, for that
// may be the only one that has written the next roster.
func (s *Survey) Unasked(first []string) (addrs []string) {
	wanted := slices.Clone(first)
	for _, seat := range s.Roster().Seats {
		wanted = append(wanted, seat.PeerAddr)
	}
	for _, r := range s.reports() {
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
func (s *Survey) Add(addr string, reply *wire.ControlReply, err error, older bool, nowMillis int64) {
	a := Answer{Addr: addr, Err: err, Older: older}
	if err == nil {
		a.Report, a.Err = DecodeReport(reply.Data)
	}
	if a.Report != nil {
		a.skewMillis = a.Report.WallMillis - nowMillis
	}
	s.Answers = append(s.Answers, a)
}

// At returns the answer from addr, or nil if it was not asked.
func (s *Survey) At(addr string) *Answer {
	if i := slices.IndexFunc(s.Answers, func(a Answer) bool { return a.Addr == addr }); i >= 0 {
		return &s.Answers[i]
	}
	return nil
}

// Roster returns the newest roster that a node has reported. It is zero if none has.
func (s *Survey) Roster() raft.Roster { return s.newest().Roster }

// newest returns the report with the newest roster, or an empty one. Rosters that share no home belong to different
// clusters, so their generations say nothing. Of those it takes the one that lacks the fewest homes for a majority.
func (s *Survey) newest() *Report {
	newest, best := new(Report), 0
	reports := s.reports()
	for _, r := range reports {
		outdated := slices.ContainsFunc(reports, func(o *Report) bool { return follows(o.Roster, r.Roster) })
		if r.Roster.IsZero() || outdated {
			continue
		}
		surplus := -len(r.Roster.Seats)
		for _, seat := range r.Roster.Seats {
			if a := s.At(seat.PeerAddr); a != nil && a.Report != nil && a.Report.isIn(r.Roster) {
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

func (s *Survey) reports() (reports []*Report) {
	for _, a := range s.Answers {
		if a.Report != nil {
			reports = append(reports, a.Report)
		}
	}
	return reports
}

// Seats returns the reports of the newest roster's seats, in their order. One that did not answer is left out.
func (s *Survey) Seats() []*Report {
	answered := s.seatsWhere(func(_ raft.Seat, a *Answer) bool { return a != nil && a.Report != nil })
	return s.reportsOf(answered)
}

// Obstacle says why the cluster cannot be refounded by this complete survey. It is nil if it can.
//
// If a node waits for a new cluster, that is the obstacle that is named. Advice about the others would lead the
// operator away from the cluster that they are making.
func (s *Survey) Obstacle() *Obstacle {
	first := s.firstObstacle()
	if first == nil || first.Alive {
		return first
	}
	for _, a := range s.Answers {
		r := a.Report
		if r == nil || !strings.HasPrefix(r.Busy, AwaitsNewCluster) {
			continue
		}
		if !first.NewCluster || r.Seat < first.Seat { // The order of the answers differs from survey to survey.
			why := fmt.Sprintf("seat %d (%s) %s", r.Seat, a.Addr, r.Busy)
			first = &Obstacle{Seat: r.Seat, NewCluster: true, Why: why}
		}
	}
	return first
}

func (s *Survey) firstObstacle() *Obstacle {
	roster := s.Roster()
	if o := s.signOfLife(); o != nil {
		if roster.IsZero() {
			o.Why += "; it could not be refounded either, until all of its nodes are upgraded"
		}
		return o
	}
	if roster.IsZero() {
		return &Obstacle{Why: "no node that answers knows the cluster's machines: the cluster never formed, or not " +
			"all of its nodes were upgraded; if it is lost, " + s.afterLoss()}
	}
	if roster.Marked {
		return s.majorityObstacle()
	}
	for i, seat := range roster.Seats {
		if why := s.At(seat.PeerAddr).obstacle(raft.Seat(i+1), roster, s.afterLoss()); why != "" {
			return &Obstacle{Seat: raft.Seat(i + 1), Why: fmt.Sprintf("seat %d (%s) %s", i+1, seat.PeerAddr, why)}
		}
	}
	seats := s.Seats()
	if !slices.ContainsFunc(seats, func(r *Report) bool { return !r.Founding || r.Domain != seats[0].Domain }) {
		return &Obstacle{Why: BeingFounded}
	}
	return nil
}

// afterLoss is the way out where a cluster cannot be refounded.
func (s *Survey) afterLoss() string {
	if slices.ContainsFunc(s.reports(), func(r *Report) bool { return r.Standing != nil && r.Standing.Waits }) {
		return "make a new cluster with `ticketing cluster bootstrap --after-loss`"
	}
	return "make a new cluster with `ticketing cluster init --after-loss`"
}

// leaderSeenAt returns the first answer of a node that knows a leader, or nil.
func (s *Survey) leaderSeenAt() *Answer {
	hears := func(a Answer) bool { return a.Report != nil && a.Report.HearsLeader }
	if i := slices.IndexFunc(s.Answers, hears); i >= 0 {
		return &s.Answers[i]
	}
	return nil
}

// LeadsElsewhere reports whether nodes know a leader, and none of these nodes is in the domain own.
func (s *Survey) LeadsElsewhere(own raft.Domain) bool {
	return s.leaderSeenAt() != nil &&
		!slices.ContainsFunc(s.reports(), func(r *Report) bool { return r.HearsLeader && r.Domain == own })
}

// SuccessorFor returns the report of a node that knows a leader of another domain than own's, whose marked roster
// names own's home. It returns nil if there is none, or if own's domain has a leader too.
func (s *Survey) SuccessorFor(own *Report) *Report {
	for _, r := range s.reports() {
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
	return s.LeadsElsewhere(own.Domain) && slices.ContainsFunc(s.reports(), hasSeat)
}

// signOfLife returns the obstacle of a cluster that has a leader, or enough processes to elect one.
func (s *Survey) signOfLife() *Obstacle {
	if a := s.leaderSeenAt(); a != nil {
		return &Obstacle{Alive: true, Seat: a.Report.Seat,
			Why: fmt.Sprintf("the cluster is not lost: seat %d (%s) knows a leader", a.Report.Seat, a.Addr)}
	}
	reports := s.reports()
	for _, r := range reports {
		majority := func(voters []raft.Member) bool {
			running := slices.DeleteFunc(slices.Clone(voters), func(m raft.Member) bool {
				return !slices.ContainsFunc(reports, func(o *Report) bool { return o.InRaft && o.Self == m })
			})
			return 2*len(running) > len(voters)
		}
		if c := r.Configuration; majority(c.Voters) && (!c.Joint() || majority(c.Next)) {
			return &Obstacle{Alive: true, Why: "the cluster is not lost: a majority of its processes still runs; " +
				"repair the network between them, and restart none"}
		}
	}
	return nil
}

// obstacle says why the answer keeps a seat of roster from taking part, if all seats must. It is "" if nothing does.
func (a *Answer) obstacle(seat raft.Seat, roster raft.Roster, afterLoss string) string {
	switch why := a.whyNotHome(seat, roster); {
	case why == "":
		return a.whyUnavailable()
	case a != nil && a.Older:
		return why
	case a == nil || a.Report == nil:
		return why + "; if its machine or disk is gone for good, and the cluster runs nowhere else, " + afterLoss
	default:
		return why + "; if the cluster runs nowhere else, " + afterLoss
	}
}

// whyNotHome says why the answer, which may be nil, is not that of a seat's home that accepts roster. It is "" if
// it is.
func (a *Answer) whyNotHome(seat raft.Seat, roster raft.Roster) string {
	switch {
	case a != nil && a.Older:
		return "runs an older version: upgrade it"
	case a == nil || a.Report == nil:
		return "does not answer: start it"
	case a.Report.Seat != seat:
		return fmt.Sprintf("leads to the node of seat %d: correct the address", a.Report.Seat)
	}
	return a.Report.Refusal(roster)
}

// whyUnavailable says why the node that has answered cannot take any credential now. It is "" if it can.
func (a *Answer) whyUnavailable() string {
	switch {
	case a.Report.Busy != "":
		return a.Report.Busy
	case max(a.skewMillis, -a.skewMillis) > maxSkew.Milliseconds():
		return fmt.Sprintf("has a clock that is more than %v away from this machine's: set the clocks", maxSkew)
	}
	return ""
}

// Replaced reports whether a node that has stayed from own's roster knows that another home has taken own's seat.
func (s *Survey) Replaced(own *Report) bool {
	return own.isIn(own.Roster) && slices.ContainsFunc(s.reports(), func(r *Report) bool {
		return r.isIn(own.Roster) && r.Roster.Generation > own.Roster.Generation && !own.isIn(r.Roster)
	})
}

// request makes a request to the process that has given the report r at addr. index is that of its seat.
func request(index int, addr string, r *Report, kind wire.ControlKind, credential string) *Request {
	self := wire.PeerPair{NodeID: uint32(r.Self.NodeID), Incarnation: r.Self.Incarnation}
	control := &wire.ControlRequest{Kind: kind, Self: self, Credential: credential}
	return &Request{Seat: raft.Seat(index + 1), Addr: addr, Control: control}
}

// Found makes the credential of the successor, and returns a request for each founder, the highest seat first. domain
// is 16 random bytes, nowMillis the clock in Unix ms, and validity how long the credential holds.
func (s *Survey) Found(
	founders SeatSet, secrets *auth.ClusterSecrets, domain raft.Domain, nowMillis int64, validity time.Duration,
) (requests []*Request, err error) {
	newest := s.newest()
	c := auth.BootstrapCredential{
		Domain: domain, TokenBase: raft.ClockTokenBase(nowMillis), AfterLoss: true,
		NotBeforeMillis: nowMillis - clockSlack.Milliseconds(), NotAfterMillis: nowMillis + validity.Milliseconds(),
		MaxLeaseMillis: newest.MaxLeaseMillis, Generation: newest.Roster.Generation, Marked: newest.Roster.Marked,
	}
	for i, seat := range newest.Roster.Seats {
		c.Seats = append(c.Seats, auth.CredentialSeat{Seat: uint8(i + 1), PeerAddr: seat.PeerAddr})
		c.Homes = append(c.Homes, seat.Home)
		if !founders.Has(raft.Seat(i + 1)) {
			c.VacantSeats |= uint8(SetOf(raft.Seat(i + 1)))
		}
	}
	reports := s.reportsOf(founders)
	for _, r := range reports {
		c.TokenBase = max(c.TokenBase, r.TokenMark)
	}
	credential, err := c.Mint(secrets)
	if err != nil {
		return nil, fmt.Errorf("making the credential of the new cluster: %w", err)
	}
	for _, r := range slices.Backward(reports) {
		i := int(r.Seat) - 1
		requests = append(requests, request(i, c.Seats[i].PeerAddr, r, wire.ControlFound, credential))
	}
	return requests, nil
}
