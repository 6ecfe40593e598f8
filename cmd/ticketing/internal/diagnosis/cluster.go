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
	// list has the peer address of each seat. If nobody knows the seats, it has the addresses that were asked.
	list  []string
	nodes []*node
	links []sighting
	// here is the node on this machine. It is nil if there is none, or if there are several.
	here *node
}

// node is a seat. Its number is 0 if that is unknown, and member is empty unless a node has named its members.
type node struct {
	Report
	seat   int
	member engine.StatusMember
	// foreign says that the node at its address belongs to another cluster, which may be an earlier one.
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
	c, best := &cluster{Survey: s, leader: s.Leader()}, s.bestInformed()
	seatsKnown := true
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
		seatsKnown = false
		for _, r := range s.Reports {
			c.list = append(c.list, r.Addr)
		}
	}
	for i, addr := range c.list {
		n := &node{Report: c.reportAt(addr)}
		if seatsKnown {
			n.seat = i + 1
		} else if n.Status != nil && n.Status.Seat != nil {
			n.seat = *n.Status.Seat
		}
		n.foreign = n.Status != nil && n.Status.Domain != "" && best.Domain != "" && n.Status.Domain != best.Domain
		if members != nil {
			n.member = members[i]
			c.identify(n, members)
		}
		c.nodes = append(c.nodes, n)
	}
	if local := c.where(func(n *node) bool { return n.Local }); len(local) == 1 {
		c.here = local[0]
	}
	c.links = c.collectLinks()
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
		} else if c.leader != nil && len(s.Members) > 0 && n.foreign {
			n.Status, n.Code, n.Error = nil, engine.LinkOtherNode, "the node there is in another cluster"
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

// isPartial reports whether the command knows fewer nodes than any cluster has.
func (c *cluster) isPartial() bool { return len(c.nodes) < 3 }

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
