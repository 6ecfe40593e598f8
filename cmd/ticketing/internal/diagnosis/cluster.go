package diagnosis

import (
	"cmp"
	"slices"
	"strconv"

	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/server/node/engine"
)

// silentAfterMillis is when a member counts as silent, as it does in the alerts.
const silentAfterMillis = 2000

// cluster is a survey, sorted into seats.
type cluster struct {
	*Survey
	// leader is the status of the cluster leader, or nil if none has answered.
	leader *engine.Status
	// list has the peer address of each seat. If it is not complete, it only has the addresses that were asked.
	list     []string
	complete bool
	nodes    []*node
	// here is the node on this machine. It is nil if there is none, or if there are several.
	here *node
}

// node is a seat. Its number is 0 if that is unknown, and member is empty unless a node has named its members.
type node struct {
	Report
	seat   int
	member engine.StatusMember
	// foreign says that the node at its address is a member of another cluster.
	foreign bool
}

// sighting is what one node sees of another.
type sighting struct {
	from, to *node
	engine.StatusLink
}

// Leader returns the status of the cluster leader, or nil if none has answered.
func (s *Survey) Leader() *engine.Status {
	if best := s.bestInformed(); best.Role == "leader" {
		return best
	}
	return nil
}

// WasRefused reports whether a node has refused the command's cluster secret or certificate, or its lack of TLS.
func (s *Survey) WasRefused() bool {
	return slices.ContainsFunc(s.Reports, func(r Report) bool {
		return isOfCredentials(r.Code) && !(r.Code == engine.LinkTLS && s.UsesTLS)
	})
}

// bestInformed returns the status whose view counts: a leader's, or else a member's, or else any. Among those of one
// kind, it takes the one with which most nodes agree, and then the one of the latest term.
func (s *Survey) bestInformed() *engine.Status {
	best, bestRank := new(engine.Status), []int(nil)
	for _, r := range s.Reports {
		if r.Status == nil {
			continue
		}
		kind, agree, term := min(len(r.Status.Members), 1), 0, cmp.Or(r.Status.Term, new(uint64))
		if r.Status.Role == "leader" {
			kind = 2
		}
		for _, other := range s.Reports {
			if o := other.Status; o != nil && o.Domain == r.Status.Domain &&
				(kind > 0 || len(o.Peers) > 0 && slices.Equal(o.Peers, r.Status.Peers)) {
				agree++
			}
		}
		if rank := []int{kind, agree, int(*term)}; slices.Compare(rank, bestRank) > 0 {
			best, bestRank = r.Status, rank
		}
	}
	return best
}

func newCluster(s *Survey) *cluster {
	c, best := &cluster{Survey: s, leader: s.Leader(), complete: true}, s.bestInformed()
	var members []engine.StatusMember
	for _, m := range best.Members {
		if m.Role == "voter" && m.Seat == len(members)+1 { // They are sorted by seat.
			members, c.list = append(members, m), append(c.list, m.PeerAddr)
		}
	}
	switch {
	case c.list != nil:
	case len(best.Peers) > 0:
		c.list = best.Peers
	case s.List != nil:
		c.list = s.List
	default:
		c.complete = false
		for _, r := range s.Reports {
			c.list = append(c.list, r.Addr)
		}
	}
	for i, addr := range c.list {
		n := &node{Report: c.reportAt(addr)}
		if c.complete {
			n.seat = i + 1
		} else if n.Status != nil && n.Status.Seat != nil {
			n.seat = *n.Status.Seat
		}
		if members != nil {
			n.member = members[i]
			c.identify(n, members)
		}
		c.nodes = append(c.nodes, n)
	}
	if local := c.where(func(n *node) bool { return n.Local }); len(local) == 1 {
		c.here = local[0]
	}
	return c
}

func (c *cluster) reportAt(addr string) Report {
	for _, r := range c.Reports {
		if isSameAddr(r.Addr, addr) {
			return r
		}
	}
	return Report{Addr: addr, Code: engine.LinkNoAnswer}
}

// identify drops an answer that has come from another node than that of the seat. It takes one that the right node has
// given at another address, such as that of a tunnel.
func (c *cluster) identify(n *node, members []engine.StatusMember) {
	if s := n.Status; s != nil {
		if i := slices.IndexFunc(members, n.IsFrom); i >= 0 && i+1 != n.seat {
			n.Status, n.Code, n.Error = nil, engine.LinkOtherNode, "the node there has seat "+strconv.Itoa(i+1)
		} else if c.leader != nil && len(s.Members) > 0 && s.Domain != c.leader.Domain {
			n.Status, n.Code, n.Error = nil, engine.LinkOtherNode, "the node there is in another cluster"
			n.foreign = true
		}
	}
	for _, r := range c.Reports {
		if n.Status == nil && r.IsFrom(n.member) {
			n.Status, n.Code = r.Status, engine.LinkOK
		}
	}
}

// IsFrom reports whether the answer is that of the member's process.
func (r Report) IsFrom(m engine.StatusMember) bool {
	return r.Status != nil && r.Status.Incarnation != nil && *r.Status.Incarnation == m.Incarnation
}

func isSameAddr(a, b string) bool { return nodes.IndexOfPeer([]string{a}, b) == 0 }

func (c *cluster) where(is func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !is(n) })
}

func (c *cluster) isMajority(some []*node) bool { return 2*len(some) > len(c.nodes) }

// serves reports whether the cluster grants locks. A leader does so with a full disk too, and until it has stopped.
func (c *cluster) serves() bool {
	return c.leader != nil && (c.leader.Ready || c.leader.NotReadyCode == engine.NotReadyMarker ||
		c.leader.NotReadyCode == engine.NotReadyStopping)
}

func (n *node) isReady() bool { return n.Status != nil && n.Status.Ready }

// unheardMillis returns for how long the cluster leader has not heard the node's member, or 0 if that is not long.
func (n *node) unheardMillis() int64 {
	if heard := n.member.LastHeardMs; heard != nil && *heard >= silentAfterMillis {
		return *heard
	}
	return 0
}

func (c *cluster) isHeard(n *node) bool {
	return c.leader != nil && n.member.LastHeardMs != nil && n.unheardMillis() == 0
}

// spare returns how many more failures the cluster survives.
func (c *cluster) spare() int { return *cmp.Or(c.leader.FailuresTolerated, new(int)) }

// sightings returns the links between seats that pass a test. It leaves out those that have not caught up yet with the
// start of a node, or with its silence.
func (c *cluster) sightings(is func(sighting) bool) (list []sighting) {
	const retrySeconds = 5
	for _, from := range c.where(func(n *node) bool { return n.Status != nil }) {
		for _, l := range from.Status.Links {
			for _, to := range c.nodes {
				if !isSameAddr(l.Addr, to.Addr) || to.seat != 0 && to.seat != l.Seat {
					continue
				}
				outdated := l.Code != engine.LinkOK && to.Status != nil && to.Status.UptimeSeconds < retrySeconds
				if l.Code == engine.LinkOK {
					outdated = to.Status == nil && to.unheardMillis() > 0 && l.ForMs > to.unheardMillis()
				}
				if s := (sighting{from, to, l}); !outdated && is(s) {
					list = append(list, s)
				}
			}
		}
	}
	return list
}

// isReached reports whether another node has a working connection to n. Older releases report no links, so it also
// counts that the cluster leader hears n, or that a node follows n.
func (c *cluster) isReached(n *node) bool {
	follows := func(o *node) bool {
		return o != n && o.isReady() && o.Status.Leader != nil && o.Status.Leader.Seat == n.seat
	}
	links := c.sightings(func(s sighting) bool { return s.to == n })
	if len(links) == 0 {
		return c.isHeard(n) || len(c.where(follows)) > 0
	}
	return slices.ContainsFunc(links, func(s sighting) bool { return s.Code == engine.LinkOK })
}

// cutOff returns the broken links of n if n itself is to blame for them, and otherwise nil. It is to blame if it
// reaches no majority although others reach those nodes, or if a majority has other credentials than it has.
func (c *cluster) cutOff(n *node) []sighting {
	broken := c.sightings(func(s sighting) bool { return s.from == n && s.Code != engine.LinkOK })
	for _, s := range broken {
		alike := slices.DeleteFunc(slices.Clone(broken), func(o sighting) bool { return o.Code != s.Code })
		oddOneOut := isOfCredentials(s.Code) && 2*len(alike) > len(c.nodes) && !s.to.BadCertificate
		reached := c.isReached(s.to) || s.to.isReady() && len(s.to.Status.Links) == 0
		if oddOneOut || 2*len(broken) > len(c.nodes) && reached {
			return alike
		}
	}
	return nil
}

// accusations returns the broken links to n for which their own nodes are not to blame.
func (c *cluster) accusations(n *node) []sighting {
	return c.sightings(func(s sighting) bool {
		own := slices.ContainsFunc(c.cutOff(s.from), func(o sighting) bool { return o.to == n })
		return s.to == n && s.Code != engine.LinkOK && !own
	})
}

// isHiddenFromHere reports whether this machine is to blame for having no answer from n.
func (c *cluster) isHiddenFromHere(n *node) bool {
	isOfAnother := func(s sighting) bool { return s.from != c.here }
	if n.Status != nil || n.BadCertificate || slices.ContainsFunc(c.accusations(n), isOfAnother) {
		return false
	}
	alike := c.where(func(o *node) bool { return o.Code == n.Code })
	answering := c.where(func(o *node) bool { return o.Status != nil })
	if isOfCredentials(n.Code) { // Of two equal sides, the one without a member has changed.
		return c.isMajority(alike) || len(alike) == len(answering) && len(c.bestInformed().Members) == 0
	}
	running := slices.DeleteFunc(alike, func(o *node) bool {
		return o.ClientCode != engine.LinkOK && o.Code != engine.LinkNoName
	})
	reachesAnother := slices.ContainsFunc(answering, func(o *node) bool { return o != c.here })
	if slices.Contains(running, n) && c.isMajority(running) && !reachesAnother {
		return true
	}
	return c.isReached(n) && !(n.Local && n.Code == engine.LinkRefused)
}

func isOfCredentials(code engine.LinkCode) bool {
	return code == engine.LinkSecret || code == engine.LinkTLS || code == engine.LinkCertificate
}

// evidence returns who has failed to reach the peer port of n, and the most telling code that one of them has seen. In
// the command's own sighting, from is nil. The code is "" if n is not to blame for any failure.
func (c *cluster) evidence(n *node) (seen []sighting, code engine.LinkCode) {
	if c.isHiddenFromHere(n) {
		return nil, ""
	}
	seen = c.accusations(n)
	if n.Status == nil && !slices.ContainsFunc(seen, func(s sighting) bool { return s.Code == n.Code }) {
		seen = append(seen, n.sightingFromHere())
	}
	for _, code := range []engine.LinkCode{
		engine.LinkSecret, engine.LinkTLS, engine.LinkCertificate, engine.LinkOtherNode, engine.LinkStalls,
		engine.LinkRefused, engine.LinkNoName,
	} {
		if slices.ContainsFunc(seen, func(s sighting) bool { return s.Code == code }) {
			return seen, code
		}
	}
	if len(seen) == 0 {
		return nil, ""
	}
	return seen, seen[0].Code
}

func (n *node) sightingFromHere() sighting {
	return sighting{to: n, StatusLink: engine.StatusLink{Code: n.Code, Error: n.Error}}
}

// signOfLife says why n is known to run, or is "".
func (c *cluster) signOfLife(n *node) string {
	isItsLearner := func(m engine.StatusMember) bool { return m.Role == "learner" && m.PeerAddr == n.Addr }
	switch {
	case n.ClientCode == engine.LinkOK:
		return "its client port answers"
	case n.Status != nil:
		return "it answers this machine"
	case c.isReached(n) || c.isHeard(n):
		return "another node hears it"
	case c.leader != nil && slices.ContainsFunc(c.leader.Members, isItsLearner):
		return "it has asked the cluster leader to let it join"
	}
	return ""
}

// hasStopped reports whether the ports of n are closed. A node that has just ended may still count as heard.
func (c *cluster) hasStopped(n *node) bool {
	_, code := c.evidence(n)
	if code == engine.LinkRefused && n.Code == code && n.ClientCode == code {
		return true
	}
	closed := code == engine.LinkRefused || code == engine.LinkNoAnswer && n.ClientCode == engine.LinkRefused
	return closed && c.signOfLife(n) == ""
}

// isSilent reports whether no port of n answers, and no node hears it.
func (c *cluster) isSilent(n *node) bool {
	_, code := c.evidence(n)
	return code == engine.LinkNoAnswer && c.signOfLife(n) == "" && !c.hasStopped(n)
}

// isBeingReplaced reports whether the seat of n is being given to a new node.
func (c *cluster) isBeingReplaced(n *node) bool {
	if c.leader == nil || c.leader.Replacement == nil {
		return false
	}
	return c.leader.Replacement.Seat == n.seat && !c.leader.Replacement.Restart
}
