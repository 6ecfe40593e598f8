package diagnosis

// A broken connection has two ends, and one rule says which of them is to blame. A witness, which is a node or this
// machine, is to blame if it fails in the same way at most of the nodes that run. Otherwise the node that it dials is.

import (
	"fmt"
	"slices"
	"strings"

	"ticketing.internal/server/nodestatus"
)

const majorityIsGone = "see docs/operation/cluster.md#a-majority-is-gone."

// missedSecret goes with any advice to start a node, which would bring a retired secret back.
const missedSecret = "If a secret was changed meanwhile, a node must get the new files before it rejoins.\n"

// sighting is what a witness sees at the peer port of a node. If the witness is this machine, from is nil.
type sighting struct {
	from, to *node
	nodestatus.Link
}

// observe collects the failed attempts to reach n, and a sign that it runs.
func (c *cluster) observe(n *node) {
	reached := false
	for _, from := range c.where((*node).answers) {
		for _, l := range from.Status.Links {
			switch {
			case n.seat != 0 && n.seat != l.Seat || !isSameAddr(l.Addr, n.Addr):
			case l.Code == nodestatus.LinkOtherNode && c.leader == nil && inOtherClusters(from, n):
				// A new cluster is being formed, and its nodes say themselves what they wait for.
			case l.Code == nodestatus.LinkOK: // It takes a link some seconds to notice that a node has gone silent.
				reached = reached || n.unheardMillis() == 0 || l.ForMs <= n.unheardMillis()
			case n.Status == nil || n.Status.UptimeSeconds >= 5: // It also takes that long to notice a start.
				n.broken = append(n.broken, sighting{from, n, l})
			}
		}
	}
	heard := c.leader != nil && n.member.LastHeardMs != nil && n.unheardMillis() == 0
	isItsLearner := func(m nodestatus.Member) bool { return m.Role == "learner" && m.PeerAddr == n.Addr }
	switch {
	case n.ClientCode == nodestatus.LinkOK:
		n.life = "its client port answers"
	case n.Status != nil:
		n.life = "it answers this machine"
	case !reached && n.code() == nodestatus.LinkRefused && n.ClientCode == nodestatus.LinkRefused:
		// It may have just ended.
	case reached || heard:
		n.life = "another node hears it"
	case c.leader != nil && slices.ContainsFunc(c.leader.Members, isItsLearner):
		n.life = "it has asked the cluster leader to let it join"
	}
	if n.Status == nil && len(withCode(n.broken, n.Code)) == 0 { // This machine speaks only if it has news.
		n.broken = append(n.broken, sighting{nil, n, nodestatus.Link{Code: n.Code, Error: n.Error}})
	}
}

// inOtherClusters reports whether two nodes answer, and are in different clusters. One of those may be an earlier one.
func inOtherClusters(a, b *node) bool {
	isInOne := func(n *node) bool { return n != nil && n.Status != nil && n.Status.Domain != "" }
	return isInOne(a) && isInOne(b) && a.Status.Domain != b.Status.Domain
}

func withCode(seen []sighting, code nodestatus.LinkCode) []sighting {
	return filter(seen, func(s sighting) bool { return s.Code == code })
}

// codesOf returns each code of the sightings once, the most telling one first.
func codesOf(seen []sighting) (codes []nodestatus.LinkCode) {
	order := []nodestatus.LinkCode{
		nodestatus.LinkSecret, nodestatus.LinkTLS, nodestatus.LinkCertificate, nodestatus.LinkVersion,
		nodestatus.LinkOtherNode, nodestatus.LinkStalls, nodestatus.LinkRefused, nodestatus.LinkNoAnswer,
		nodestatus.LinkNoName,
	}
	for _, s := range seen {
		codes = append(codes, s.Code)
	}
	slices.SortFunc(codes, func(a, b nodestatus.LinkCode) int {
		return slices.Index(order, a) - slices.Index(order, b)
	})
	return slices.Compact(codes)
}

// code returns the most telling thing that was seen at the peer port of n.
func (n *node) code() nodestatus.LinkCode { return append(codesOf(n.broken), nodestatus.LinkOK)[0] }

// isSilent reports whether no port of n answers, and no node hears it.
func (n *node) isSilent() bool {
	return n.life == "" && n.code() == nodestatus.LinkNoAnswer && n.ClientCode != nodestatus.LinkRefused
}

// hasStopped reports whether a port of n is closed, and nothing shows that it runs.
func (n *node) hasStopped() bool {
	return n.life == "" && !n.isSilent() && (n.code() == nodestatus.LinkRefused || n.code() == nodestatus.LinkNoAnswer)
}

// ownFailures returns the failed attempts of a witness for which it is to blame itself.
func (c *cluster) ownFailures(witness *node) []sighting {
	running := c.where(func(n *node) bool { return !n.isSilent() && !n.hasStopped() })
	var seen []sighting
	for _, n := range running {
		// An expired certificate is the fault of its node. So is a port that fails from a second machine too.
		failsHereToo := witness != nil && !witness.Local && n.Status == nil && !isOfCredentials(n.Code)
		if !n.BadCertificate && !failsHereToo {
			seen = append(seen, filter(n.broken, func(s sighting) bool { return s.from == witness })...)
		}
	}
	return filter(seen, func(s sighting) bool { return 2*len(withCode(seen, s.Code)) > len(running) })
}

// accusations returns the failed attempts to reach n for which n is to blame.
func (c *cluster) accusations(n *node) []sighting {
	return filter(n.broken, func(s sighting) bool { return !slices.Contains(c.ownFailures(s.from), s) })
}

// findOutgoing finds why a witness does not reach the nodes, unless findIncoming has the same cause.
func (c *cluster) findOutgoing(witness *node) {
	seen := c.ownFailures(witness)
	if len(seen) == 0 || witness != nil && len(withCode(c.accusations(witness), seen[0].Code)) > 0 {
		return
	}
	var targets []*node
	for _, s := range seen {
		targets = append(targets, s.to)
	}
	subject, culprit := "This machine", "this machine"
	if witness != nil && witness.Local {
		subject, culprit = "This machine, "+witness.name()+",", "this node"
	} else if witness != nil {
		subject, culprit = witness.name(), "that node"
	}
	readLog := ""
	if witness != nil && seen[0].Code != nodestatus.LinkVersion {
		readLog = "Read " + culprit + "'s log.\n"
	}
	text := subject + " has " + describe(seen, "the peer port of "+seatsText(targets)) + "\n" +
		readLog + c.remedy(seen[0], culprit, true)
	if len(seen) == 1 {
		text += "\nNo other node was heard, so the fault may also be at the other end."
	}
	c.add(seen[0].Code, text, witness)
}

// findSilentMajority advises no command, because one machine cannot tell a silent majority from its own isolation.
func (c *cluster) findSilentMajority() {
	if silent := c.where((*node).isSilent); c.leader == nil && c.isMajority(silent) {
		c.add("silent_majority", "This machine has had no answer from "+namesOf(silent)+".\n"+
			"Those machines may be down, or a firewall or the network may cut this machine off from them.\n"+
			missedSecret+"Look from another machine, and start those that are down.\n"+
			"If they are gone for good, "+majorityIsGone, silent...)
	}
}

// findIncoming finds why others do not reach the peer port of n.
func (c *cluster) findIncoming(n *node) {
	seen := c.accusations(n)
	if len(seen) == 0 {
		return
	}
	code, sightings := codesOf(seen)[0], whoSees(seen)
	first := withCode(seen, code)[0]
	switch {
	case n.life == "" && c.isBeingReplaced(n), code == nodestatus.LinkOtherNode && c.hasOtherList(n),
		n.isSilent() && c.leader == nil && c.isMajority(c.where((*node).isSilent)): // Other findings have these.
	case n.hasStopped():
		c.add("stopped", n.name()+" has stopped, or could not start.\n"+sightings+"\n"+missedSecret+
			"Start it. If it exits, its log and `ticketing server --check` on that machine say why.\n"+
			"If it does run, a firewall rejects connections to it: open its ports.", n)
	case n.isSilent():
		c.add("silent", n.name()+" is silent: none of its ports answers, and no node hears it.\n"+sightings+"\n"+
			"The machine may be down, or its network or a firewall may cut it off. Look at its console.\n"+
			missedSecret+"If it is gone for good, "+c.ifGone(n), n)
	case n.life != "" && (code == nodestatus.LinkNoAnswer || code == nodestatus.LinkRefused):
		text := n.name() + " runs, because " + n.life + ".\n" + sightings + " Open that port in its firewall."
		if len(seen) == 1 {
			text += "\nIf it is open there, open it in the other firewalls between these machines."
		}
		c.add(code, text, n)
	case isOfCredentials(code) && !n.BadCertificate && c.leader == nil && len(c.where((*node).answers)) < 2:
		c.add(code, "Connections to "+n.name()+" fail.\n"+sightings+"\n"+
			"The two differ, and no third node shows which one is right. Compare "+c.settingOf(code)+"\n"+
			"on both with the other machines, and correct the one that differs, unless it is in another cluster.",
			first.from, n)
	case code == nodestatus.LinkVersion:
		c.add(code, "Connections to "+n.name()+" fail.\n"+sightings+"\n"+c.remedy(first, "that node", false), n)
	default:
		c.add(code, "Connections to "+n.name()+" fail.\n"+sightings+"\nRead that node's log.\n"+
			c.remedy(first, "that node", false), n)
	}
}

// WasRefused reports whether a node has refused the command's cluster secret or certificate, or its lack of TLS.
func (s *Survey) WasRefused() bool {
	return slices.ContainsFunc(s.Reports, func(r Report) bool {
		return isOfCredentials(r.Code) && !(r.Code == nodestatus.LinkTLS && s.UsesTLS)
	})
}

func isOfCredentials(code nodestatus.LinkCode) bool {
	return code == nodestatus.LinkSecret || code == nodestatus.LinkTLS || code == nodestatus.LinkCertificate
}

// settingOf returns the variables that hold the credentials which fail with code.
func (c *cluster) settingOf(code nodestatus.LinkCode) string {
	if code == nodestatus.LinkSecret {
		return c.SecretVariable
	}
	return "TICKETING_PEER_TLS_*"
}

// ifGone says what to do if the machine of a silent seat will not return.
func (c *cluster) ifGone(n *node) string {
	switch {
	case !c.serves():
		return "and the others find no leader without it, " + majorityIsGone
	case c.UsesNodes:
		return fmt.Sprintf("set up an empty node at the same address, which takes the seat.\nTo use another "+
			"address, put that %s in the list, and run `ticketing cluster replace --seat %d`.", ordinal(n.seat), n.seat)
	}
	return fmt.Sprintf("run `ticketing cluster replace --seat %d --peer-addr HOST:PORT`.", n.seat)
}

// remedy gives the likely causes of a broken connection, each with its repair. The culprit is the end to blame, in
// words, and dials says which end that is.
func (c *cluster) remedy(s sighting, culprit string, dials bool) string {
	restart, reload := ", and restart the node.", ", and reload it (SIGHUP)."
	ifOurs := "The address may now belong to a node of another cluster: see its TICKETING_NODES, and leave such a\n" +
		"node alone. If it belongs to this cluster,\n"
	if dials && s.from == nil {
		restart, reload = ".", "."
		ifOurs = "If these are the addresses of the right cluster,\n"
	}
	switch s.Code {
	case nodestatus.LinkSecret:
		if !strings.HasSuffix(c.SecretVariable, "_FILE") { // A reload reads only files.
			reload = restart
		}
		return ifOurs + "give " + culprit + " the cluster secret of the others, in " + c.SecretVariable + reload
	case nodestatus.LinkTLS:
		const variables = "TICKETING_PEER_TLS_* and TICKETING_TLS_*"
		const proxy = "A stopped node behind a TCP proxy can look the same, and so can another program on that port.\n"
		const change = "\nWhile you turn TLS on or off, each node and command with certificates needs " +
			"TICKETING_ALLOW_PLAINTEXT=yes."
		if dials == c.UsesTLS { // Whoever answers this command has TLS if the command has.
			return proxy + "If only " + culprit + " uses TLS, remove its " + variables + restart + change
		}
		return proxy + "If only " + culprit + " lacks TLS, give it the others' " + variables + restart + change
	case nodestatus.LinkCertificate:
		return "Check the clock of " + culprit + ": a wrong one makes good certificates fail.\n" + ifOurs +
			"copy the current certificates, their keys and the CAs' certificates to " + culprit + reload +
			"\nIf those have expired, and all clocks are right, `ticketing cluster renew` makes new ones."
	case nodestatus.LinkVersion:
		return "Upgrade " + culprit + " to the version that the others run, or downgrade it if it is newer."
	case nodestatus.LinkOtherNode:
		if inOtherClusters(s.from, s.to) {
			return "If the cluster was refounded a moment ago, wait: the node rejoins by itself.\n" +
				ifOurs + "restart its node with an empty state directory."
		}
		return "Another program may have that port: `ss -ltnp` on that machine shows which.\n" +
			"Or the address leads to the wrong machine, as by a wrong name in DNS or /etc/hosts."
	case nodestatus.LinkStalls:
		return "The process that does not answer may be out of file descriptors, or be frozen\n" +
			"(state T or D in ps; SIGCONT ends T).\n" +
			"The port may belong to another program, or to a TCP proxy whose node has stopped.\n" +
			"If it is none of these, test whether the network is overloaded, or drops large packets (MTU)."
	case nodestatus.LinkNoName:
		return "If it is a container, start it.\n" +
			"Otherwise add the name to DNS, or to /etc/hosts on each machine that does not resolve it."
	}
	return "Those nodes run. Open port " + portOf(s.to.Addr) + " in both directions in the firewall of " + culprit +
		".\nIf it is open there, open it in the firewalls of those nodes."
}

// findClientPort finds a client port that this machine does not reach. That is a fault only if it reaches the port of
// another remote node, because a firewall may keep the nodes from each other's client ports. A closed port on this
// very machine is a fault in any case.
func (c *cluster) findClientPort(n *node) {
	isOpen := func(o *node) bool { return !o.Local && o.ClientCode == nodestatus.LinkOK }
	switch {
	case !n.isReady() || n.ClientCode == "" || n.ClientCode == nodestatus.LinkOK:
	case n.Local && n.ClientCode == nodestatus.LinkRefused:
		c.add("client_port", fmt.Sprintf("%s runs on this machine, but its client port, %s, is closed.\n"+
			"If your clients use another address, remove or correct its TICKETING_ADVERTISE.\n"+
			"Otherwise remove or correct its TICKETING_LISTEN. Then %s",
			n.name(), plain(n.ClientAddr), c.restartAdvice(n)), n)
	case slices.ContainsFunc(c.nodes, isOpen):
		c.add("client_port", fmt.Sprintf("%s runs, but this machine has %s its client port, %s.\n"+
			"Clients here get no lock while that node leads. If that address is wrong, remove or correct the\n"+
			"node's TICKETING_ADVERTISE. Otherwise check its TICKETING_LISTEN, and open port %s in its firewall.",
			n.name(), seenAt(n.ClientCode), plain(n.ClientAddr), portOf(n.ClientAddr)), n)
	}
}
