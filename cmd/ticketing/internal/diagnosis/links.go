package diagnosis

import (
	"fmt"
	"slices"

	"ticketing.internal/server/node/engine"
)

const majorityIsGone = `see "A majority is gone" in the manual (docs/operation/cluster.md)`

// ofThisMachine finds what keeps this machine, and its node if it has one, from nodes that are not to blame.
func (c *cluster) ofThisMachine() (found []Finding) {
	hidden := c.where(c.isHiddenFromHere)
	for len(hidden) > 0 {
		code := hidden[0].Code
		var seen []sighting
		for _, n := range hidden {
			if n.Code == code {
				seen = append(seen, n.sightingFromHere())
			}
		}
		hidden = slices.DeleteFunc(hidden, func(n *node) bool { return n.Code == code })
		subject, culprit, blamed := "This machine", "this machine", (*node)(nil)
		if c.here != nil && (c.here.Status != nil || c.here.BadCertificate) {
			subject, culprit, blamed = "This machine, "+c.here.name()+",", "this node", c.here
		}
		f := fault(string(code), blamed, whatItSees(subject, seen), c.remedy(code, culprit, seen[0].to, true))
		if c.isPartial() {
			f.Text += "\nThe fault may also be that node's. To find out, name all nodes with --peer."
		}
		found = append(found, f)
	}
	return found
}

// ofSilentMajority advises no command, because one machine cannot tell a silent majority from its own isolation.
func (c *cluster) ofSilentMajority() []Finding {
	silent := c.where(c.isSilent)
	if c.leader != nil || !c.isMajority(silent) {
		return nil
	}
	f := fault("silent_majority", nil,
		"This machine has had no answer from "+namesOf(silent)+".",
		"Those machines may be down, or a firewall or the network may cut this machine off from them.",
		"Look from another machine, and start those that are down.",
		"If they are gone for good, "+majorityIsGone+".")
	f.Seats = seatsOf(silent)
	return []Finding{f}
}

// ofPeerPort finds why others do not reach n, or else why n does not reach them.
func (c *cluster) ofPeerPort(n *node) []Finding {
	seen, code := c.evidence(n)
	stopped, silent := c.hasStopped(n), c.isSilent(n)
	switch broken := c.cutOff(n); {
	case (stopped || silent) && c.isBeingReplaced(n), silent && c.ofSilentMajority() != nil:
		return nil // Other findings have these.
	case code == engine.LinkOtherNode && c.hasOtherList(n), n == c.here && n.BadCertificate && c.ofThisMachine() != nil:
		return nil // Other findings have the cause.
	case code == engine.LinkOtherNode && n.foreign && c.leader == nil:
		return nil // A new cluster is being formed, and its nodes say what they wait for.
	case stopped:
		return one("stopped", n, n.name()+" has stopped, or could not start.", whoSees(seen),
			"Start it. If it exits, its log and `ticketing server --check` on that machine say why.",
			"If it does run, its firewall rejects connections: open its ports.")
	case silent:
		return one("silent", n, n.name()+" is silent: none of its ports answers, and no node hears it.", whoSees(seen),
			"Start that machine, or repair its network or firewall.", c.ifGone(n))
	case code == engine.LinkNoAnswer || code == engine.LinkRefused:
		f := fault(string(code), n, n.name()+" runs, because "+c.signOfLife(n)+".",
			whoSees(seen)+" "+c.remedy(code, "that node", n, false))
		if len(seen) == 1 { // One witness cannot tell which end is closed.
			f.Text += "\nIf it is open there, the firewall of the other machine does not let connections out."
		}
		return []Finding{f}
	case code != "":
		return one(string(code), n, "Connections to "+n.name()+" fail.", whoSees(seen),
			c.remedy(code, "that node", n, false))
	case broken != nil && (n != c.here || c.ofThisMachine() == nil):
		code = broken[0].Code
		return one(string(code), n, whatItSees(n.name(), broken), c.remedy(code, "that node", broken[0].to, true))
	}
	return nil
}

// ifGone says what to do if the machine of a silent seat will not return.
func (c *cluster) ifGone(n *node) string {
	const replace = "To use another address, %srun `ticketing cluster replace --seat %d%s`."
	const sameAddress = "If it is gone for good, set up an empty node at the same address, which takes the seat.\n"
	switch {
	case !c.serves():
		return "If it is gone for good, and the others find no leader without it, " + majorityIsGone + "."
	case c.UsesNodes:
		return sameAddress + fmt.Sprintf(replace, "put that "+ordinal(n.seat)+" in the list, and ", n.seat, "")
	}
	return fmt.Sprintf("If it is gone for good, run `ticketing cluster replace --seat %d --peer-addr HOST:PORT`.",
		n.seat)
}

// remedy says how to repair connections to target that fail with code. The culprit is the side to blame, in words, and
// dials says whether that is the side which dials.
func (c *cluster) remedy(code engine.LinkCode, culprit string, target *node, dials bool) string {
	restart, reload := ", and restart the node.", ", and reload it (SIGHUP)."
	if culprit == "this machine" {
		restart, reload = ".", "."
	}
	switch code {
	case engine.LinkSecret:
		return fmt.Sprintf("Give %s the cluster secret of the others, in %s%s", culprit, c.SecretVariable, restart)
	case engine.LinkTLS:
		if dials == c.UsesTLS { // Whoever answers this command has TLS if the command has.
			return fmt.Sprintf("Only %s uses TLS. Remove its TICKETING_PEER_TLS_* and TICKETING_TLS_*%s",
				culprit, restart)
		}
		return fmt.Sprintf("Only %s lacks TLS. Give it the TICKETING_PEER_TLS_* and TICKETING_TLS_* of the others%s",
			culprit, restart)
	case engine.LinkCertificate:
		return fmt.Sprintf("Copy the cluster's current .crt and .key files, with those of its CAs, to %s%s\n", culprit,
			reload) + "If those have expired too, and the clocks are right, `ticketing cluster renew` makes new ones."
	case engine.LinkOtherNode:
		if target.foreign {
			return "If the cluster was refounded a moment ago, wait: the node rejoins by itself.\n" +
				"Otherwise, if that is the right machine, restart its node with an empty state directory."
		}
		return "Correct the name in DNS or /etc/hosts, where it leads to the wrong machine.\n" +
			"If it leads to the right one, run this command there."
	case engine.LinkStalls:
		return "If the process there is frozen (state T or D in ps), continue it with SIGCONT, or kill it.\n" +
			"Otherwise the network drops large packets: lower the MTU of the machines, or raise that of the path."
	case engine.LinkNoName:
		return "Add the name to DNS, or to /etc/hosts on each machine that does not resolve it."
	case engine.LinkNoAnswer, engine.LinkRefused:
		if dials {
			return fmt.Sprintf("The other side runs. Open port %s in both directions in the firewall of %s.\n",
				portOf(target.Addr), culprit) + "If it is open there, a firewall on the other side keeps it out."
		}
		if c.sightings(func(s sighting) bool { return s.to == target && s.Code == engine.LinkOK }) != nil {
			return "Other nodes reach that port, so open it in the firewalls between these machines."
		}
		return "Open that port in its firewall."
	}
	return "Read the log of " + culprit + "." // A later release may know more codes.
}

// ofClientPort finds a client port that this machine does not reach. That is a fault only if it reaches the port of
// another remote node, because a firewall may keep the nodes from each other's client ports.
func (c *cluster) ofClientPort(n *node) []Finding {
	open := c.where(func(o *node) bool { return !o.Local && o.ClientCode == engine.LinkOK })
	if !n.isReady() || n.ClientCode == "" || n.ClientCode == engine.LinkOK || len(open) == 0 {
		return nil
	}
	harm := "Clients here will get no lock when it becomes the cluster leader."
	if n.Status.Role == "leader" {
		harm = "It is the cluster leader, so clients here get no lock."
	}
	return one("client_port", n, fmt.Sprintf("%s runs, but this machine has %s its client port, %s.", n.name(),
		seenAt(n.ClientCode), plain(n.ClientAddr)), harm, "Open port "+portOf(n.ClientAddr)+" in its firewall.")
}
