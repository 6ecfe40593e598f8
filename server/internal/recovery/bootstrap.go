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
	// OpeningLimit is how long the nodes have to open a domain whose credential was handed to them.
	OpeningLimit = 20 * time.Second
	// usualMaxLeaseMillis is the longest lease of a new cluster, unless the operator or a lost cluster names another.
	usualMaxLeaseMillis = 60_000
)

// Step is what a bootstrap does about a survey.
type Step uint8

// The steps. Restart and Start need two surveys that agree.
const (
	Runs    Step = iota + 1 // A cluster has a leader, so there is nothing to do.
	Silent                  // A seat does not answer. Look again.
	Wait                    // Something stands in the way that may pass. Look again.
	Refuse                  // Something stands in the way that only the operator can change.
	Restart                 // Some processes must restart before they can take a credential.
	Start                   // Hand the credential to all seats.
)

// Verdict is the outcome of a survey for a bootstrap.
type Verdict struct {
	Step   Step
	Why    string  // Why says what stands in the way, and what to do. It is "" with Runs and Start.
	Member *Report // With Runs, Member is the report of a node in that cluster.
}

// judge decides what to do about a complete survey that has asked b.Peers. The first rule whose verdict is not zero
// decides.
func (b *Bootstrap) judge(s *Survey) Verdict {
	if b.StartOver {
		return b.judgeStartOver(s)
	}
	if a := s.leaderSeenAt; a != nil {
		return b.judgeRunning(s, a)
	}
	if v := b.firstSeat(s, Silent, silence); v.Step != 0 {
		return v
	}
	var alive Verdict
	if life := s.signOfLife(); life != nil {
		alive = Verdict{Step: Wait, Why: life.Why}
	}
	return cmp.Or(
		b.firstSeat(s, Wait, s.underWay),
		alive,
		b.judgeState(s),
		b.firstSeat(s, Wait, s.unseenCluster),
		b.firstSeat(s, Refuse, b.misplacement),
		b.firstSeat(s, Refuse, b.unsetClock),
		b.firstSeat(s, Restart, spent),
		b.firstSeat(s, Wait, (*Answer).whyUnavailable),
		Verdict{Step: Start},
	)
}

// judgeRunning decides whether the cluster whose leader the node of a knows is the one that the operator means. It is
// not if most of the seats are strangers to that cluster, as when a mistyped address leads to one of its nodes.
func (b *Bootstrap) judgeRunning(s *Survey, a *Answer) Verdict {
	configured := a.Standing.Peers
	var addrs []string
	for _, seat := range a.Roster.Seats {
		addrs = append(addrs, seat.PeerAddr)
	}
	strangers := slices.DeleteFunc(slices.Clone(b.Peers), func(addr string) bool {
		other := s.At(addr).Report
		isMember := other != nil && other.Domain == a.Domain // It may go by another name there.
		return isMember || slices.Contains(addrs, addr) || slices.Contains(configured, addr)
	})
	if len(addrs) == 0 {
		addrs = configured
	}
	if len(addrs) > 0 && 2*len(strangers) > len(b.Peers) {
		return Verdict{Step: Refuse, Why: fmt.Sprintf("%s is a node of a running cluster whose seats are at %s, "+
			"and not at %s: correct the list of nodes, for this command and on the nodes that have the same list",
			a.Addr, strings.Join(addrs, ","), strings.Join(strangers, ","))}
	}
	return Verdict{Step: Runs, Member: a.Report}
}

// KnownMaxLease returns the longest lease of the node's cluster, in ms. It is 0 if the node does not know it.
func (r *Report) KnownMaxLease() uint32 {
	if r.Roster.IsZero() {
		return r.MaxLeaseMillis
	}
	return cmp.Or(r.MaxLeaseMillis, wire.MaxLeaseMillis)
}

// firstSeat returns a verdict with that step about the first seat to which objection has something to say. It is zero
// if there is none.
func (b *Bootstrap) firstSeat(s *Survey, step Step, objection func(*Answer) string) Verdict {
	for i, addr := range b.Peers {
		if why := objection(s.At(addr)); why != "" {
			return Verdict{Step: step, Why: fmt.Sprintf("seat %d (%s) %s", i+1, addr, why)}
		}
	}
	return Verdict{}
}

func silence(a *Answer) string {
	if a.Report != nil {
		return ""
	}
	return "could not be asked: " + wire.SeeStatus
}

func spent(a *Answer) string {
	if a.Standing.Spent {
		return "takes part in another cluster"
	}
	return ""
}

// underWay objects while a node takes part in a new cluster that may still open. A refounding cannot, once a state
// directory that it needs is gone.
func (s *Survey) underWay(a *Answer) string {
	switch {
	case a.Founding && s.suffices(s.homes):
		return "takes part in a refounding: wait"
	case a.Standing.Bootstrapping:
		return a.Busy
	}
	return ""
}

// unsetClock objects if the fencing tokens cannot start from a node's clock, and the operator has named no floor. A
// clock that differs from the operator's makes the node unavailable instead, because it may be set in a moment.
func (b *Bootstrap) unsetClock(a *Answer) string {
	if b.TokenFloor != 0 || raft.ClockTokenBase(a.WallMillis) != 0 || a.whyUnavailable() != "" {
		return ""
	}
	return fmt.Sprintf("has a clock that says %s, and fencing tokens start from the clock: set the clocks, or give "+
		"--token-floor above every token that was granted so far",
		time.UnixMilli(a.WallMillis).UTC().Format(time.RFC3339))
}

// unseenCluster objects if a node is dialled from a domain that no node of the survey is in. That cluster may serve at
// addresses to which `cluster replace` has moved its seats.
func (s *Survey) unseenCluster(a *Answer) string {
	caller := a.Standing.Caller
	seen := slices.ContainsFunc(s.reports, func(r *Report) bool { return r.Domain == caller.Domain })
	if seen || caller.Domain == (raft.Domain{}) {
		return ""
	}
	return fmt.Sprintf("is called by a node of a cluster at other addresses, whose client address is %s: if that "+
		"cluster serves, put its addresses in the list of all nodes; if it is lost, stop that node",
		caller.ClientAddr)
}

// judgeState returns what the state of a lost cluster in a seat means. It is zero if no state stands in the way.
func (b *Bootstrap) judgeState(s *Survey) Verdict {
	lost := b.firstSeat(s, Wait, func(a *Answer) string { return a.Standing.lostState() }).Why
	switch refoundable := s.suffices(s.homes); {
	case lost == "":
	case refoundable && b.AfterLoss:
		return Verdict{Step: Refuse, Why: b.refoundAdvice(s)}
	case refoundable: // The nodes may refound it by themselves.
		return Verdict{Step: Wait, Why: b.refoundAdvice(s)}
	case !b.AfterLoss:
		why := lost + ", which cannot be refounded; if that cluster runs nowhere else, run " +
			"`ticketing cluster bootstrap --after-loss`"
		if why != b.Verdict.Why { // A cluster may have opened between the answers of one survey.
			return Verdict{Step: Wait, Why: why}
		}
		return Verdict{Step: Refuse, Why: why}
	}
	return Verdict{}
}

// refoundAdvice says what to do about a lost cluster that has the homes to be refounded.
func (b *Bootstrap) refoundAdvice(s *Survey) string {
	const lost = "the cluster is lost, but enough of its state directories are left"
	if had := len(s.Roster.Seats); had != len(b.Peers) {
		return fmt.Sprintf("%s, and it has %d seats, not %d: to change the number, run `ticketing cluster bootstrap "+
			"--start-over`", lost, had, len(b.Peers))
	}
	if !s.IsAutomatic(s.Without(s.Silent)) {
		return lost + ": run `ticketing cluster refound`"
	}
	return lost + ", so the nodes refound it by themselves: wait, and `ticketing status` shows what they wait for"
}

// lostState says that a node has the state of a cluster that has opened, if it has.
func (s *Standing) lostState() string {
	if s.HasState && !s.Unopened {
		return "has the state of a lost cluster"
	}
	return ""
}

func (b *Bootstrap) misplacement(a *Answer) string {
	return a.Standing.misplacement(b.Peers, slices.Index(b.Peers, a.Addr), b.AfterLoss)
}

// misplacement says why a node does not belong at that index of the addresses of all seats. It is "" if it does. After
// a loss, another seat may have moved to an address that this node's environment does not have.
func (s *Standing) misplacement(addrs []string, index int, afterLoss bool) string {
	configured := index < len(s.Peers) && s.Peers[index] == addrs[index]
	switch {
	case int(s.Seat) != index+1:
		return fmt.Sprintf("leads to the node of seat %d: give the addresses in the order of the seats", s.Seat)
	case !afterLoss && !slices.Equal(s.Peers, addrs):
		return fmt.Sprintf("has the list %s: give all nodes and this command the same addresses",
			strings.Join(s.Peers, ","))
	case !configured && s.PeerAddr != addrs[index]:
		return fmt.Sprintf("calls itself %s: give this command that address", s.PeerAddr)
	}
	return ""
}

// BootstrapRefusal says why the process of this report must not take the credential c. It is "" if it may. Safety rests
// on this check, which each node makes against its own present state.
func (r *Report) BootstrapRefusal(c *auth.BootstrapCredential) string {
	h, standing := c.HandOver, r.Standing
	if h == nil || max(c.MaxLeaseMillis, h.PriorLeaseMillis) > wire.MaxLeaseMillis {
		return "takes only a credential of `ticketing cluster bootstrap`"
	}
	index := slices.Index(h.Incarnations, [16]byte(r.Self.Incarnation))
	switch {
	case index < 0:
		return "has restarted since it was asked"
	case standing.Spent:
		return "takes part in another cluster"
	case !h.Overrides && standing.lostState() != "":
		return standing.lostState()
	}
	var addrs []string
	for _, seat := range c.Seats {
		addrs = append(addrs, seat.PeerAddr)
	}
	return cmp.Or(standing.misplacement(addrs, index, h.Overrides), r.Busy)
}

// restarts plans the step Restart. Its requests are sent at the same time, or else a node could be back in its cluster
// before the next one has left.
func (b *Bootstrap) restarts(s *Survey) Plan {
	kind := wire.ControlRestart
	if b.StartOver {
		kind = wire.ControlStartOver
	}
	var requests []*Request
	for i, addr := range slices.Backward(b.Peers) {
		if a := s.At(addr); a.Standing.Spent {
			requests = append(requests, a.request(raft.Seat(i+1), kind, ""))
		}
	}
	return Plan{HandOver: [][]*Request{requests}}
}

// found makes the credential for the step Start, and plans its hand-over. nowMillis is the clock in Unix ms.
//
// The seats are asked in order, until one fails. Of two commands, only one then gets beyond the first, because a
// process takes one credential. Slow disks do not delay this, because a node answers before it writes.
func (b *Bootstrap) found(s *Survey, domain raft.Domain, nowMillis int64) Plan {
	maxLease := b.maxLease(s)
	h := &auth.CredentialHandOver{PriorLeaseMillis: maxLease, Overrides: b.AfterLoss || b.StartOver}
	c := &auth.BootstrapCredential{
		Domain: domain, MaxLeaseMillis: maxLease, HandOver: h, AfterLoss: !b.NoPause,
		TokenBase: b.TokenFloor, NotBeforeMillis: nowMillis - clockSlack.Milliseconds(),
	}
	b.Credential, b.StateIn, b.PauseMillis = c, 0, 0
	latestClock := nowMillis
	for i, addr := range b.Peers {
		r := s.At(addr).Report
		c.Seats = append(c.Seats, auth.CredentialSeat{Seat: uint8(i + 1), PeerAddr: addr})
		h.Incarnations = append(h.Incarnations, r.Self.Incarnation)
		c.TokenBase, latestClock = max(c.TokenBase, r.TokenMark), max(latestClock, r.WallMillis)
		if r.Standing.HasState {
			c.AfterLoss, b.StateIn = true, cmp.Or(b.StateIn, raft.Seat(i+1))
			h.PriorLeaseMillis = max(h.PriorLeaseMillis, cmp.Or(r.Standing.LongestLeaseMillis, wire.MaxLeaseMillis))
		}
	}
	// The first leader raises the base to that of its own clock, and opens nothing after the credential's end. With the
	// base of that end, the markers cover the first tokens before any is granted.
	c.NotAfterMillis = latestClock + OpeningLimit.Milliseconds()
	c.TokenBase = max(c.TokenBase, raft.ClockTokenBase(c.NotAfterMillis))
	if c.AfterLoss {
		b.PauseMillis = h.PriorLeaseMillis
	}
	requests, err := s.handOver(c, b.Secrets, wire.ControlBootstrap)
	return Plan{HandOver: slices.Collect(slices.Chunk(requests, 1)), Err: err}
}

// maxLease returns the longest lease of the new cluster, in ms. In place of an old cluster, the default is that
// cluster's limit.
func (b *Bootstrap) maxLease(s *Survey) uint32 {
	if b.StartOver {
		return cmp.Or(b.MaxLeaseMillis, s.newest().KnownMaxLease())
	}
	if b.MaxLeaseMillis != 0 || !b.AfterLoss {
		return cmp.Or(b.MaxLeaseMillis, usualMaxLeaseMillis)
	}
	var known uint32
	for _, addr := range b.Peers {
		known = max(known, s.At(addr).KnownMaxLease())
	}
	return cmp.Or(known, wire.MaxLeaseMillis)
}
