package diagnosis

import (
	"slices"

	"ticketing.internal/server/node/engine"
)

// collectLinks returns the links between seats. It leaves out those that have not caught up yet with the start of a
// node, or with its silence.
func (c *cluster) collectLinks() (list []sighting) {
	const retrySeconds = 5
	for _, from := range c.where(func(n *node) bool { return n.Status != nil }) {
		for _, l := range from.Status.Links {
			for _, to := range c.nodes {
				outdated := to.Status != nil && to.Status.UptimeSeconds < retrySeconds
				if l.Code == engine.LinkOK {
					outdated = to.Status == nil && to.unheardMillis() > 0 && l.ForMs > to.unheardMillis()
				}
				if !outdated && (to.seat == 0 || to.seat == l.Seat) && isSameAddr(l.Addr, to.Addr) {
					list = append(list, sighting{from, to, l})
				}
			}
		}
	}
	return list
}

func (c *cluster) sightings(is func(sighting) bool) (list []sighting) {
	for _, s := range c.links {
		if is(s) {
			list = append(list, s)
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
		isToN := func(o sighting) bool { return o.to == n }
		return isToN(s) && s.Code != engine.LinkOK && !slices.ContainsFunc(c.cutOff(s.from), isToN)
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
	if !reachesAnother { // No other machine has a say.
		return slices.Contains(running, n) && c.isMajority(running)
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
