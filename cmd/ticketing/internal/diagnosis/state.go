package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"ticketing.internal/server/node/engine"
)

// differs reports whether a list names other nodes than the cluster has. It accepts another address of the same node,
// and any address in a seat that is being replaced.
func (c *cluster) differs(list []string) bool {
	return len(list) > 0 && !slices.EqualFunc(list, c.nodes, func(addr string, n *node) bool {
		return isSameAddr(addr, n.Addr) || c.reportAt(addr).IsFrom(n.member) || c.isBeingReplaced(n)
	})
}

// ofOwnList compares this machine's TICKETING_NODES with the cluster's list.
func (c *cluster) ofOwnList() []Finding {
	if !c.differs(c.List) {
		return nil
	}
	subject, action, note := "This machine", "Set TICKETING_NODES here to the cluster's list.", ""
	local := slices.DeleteFunc(slices.Clone(c.List), func(addr string) bool { return !c.reportAt(addr).Local })
	if len(local) == 1 {
		subject = "This machine, " + hostOf(local[0]) + ","
		action += "\nIf its node was started with the other list, restart the node."
	}
	silent := c.where(c.isSilent)
	for i, addr := range c.List {
		r := c.reportAt(addr)
		if slices.Contains(c.list, addr) || r.Status == nil || r.Status.NotReadyCode != engine.NotReadyEmpty {
			continue
		}
		action = "The node at " + hostOf(addr) + " has no seat. If it has been replaced, switch it off.\n" +
			`If it is to take over a seat, see "Move a seat to a new address" in the manual.` + "\n" +
			"If the list here is a mistake, set TICKETING_NODES to the cluster's."
		if len(silent) == 1 && c.serves() && !slices.Contains(c.List, silent[0].Addr) {
			seat := silent[0].seat
			note = fmt.Sprintf("   (seat %d does not answer)", seat)
			action = fmt.Sprintf("To replace seat %d, run `ticketing cluster replace --seat %[1]d`.", seat)
			if seat != i+1 {
				action = fmt.Sprintf("To replace seat %d, put %s %s in the list, and run `ticketing cluster replace "+
					"--seat %[1]d`.\nRestart the node at %[2]s first, so that it has that list.",
					seat, hostOf(addr), ordinal(seat))
			}
		}
	}
	return one("other_list", c.here, subject+" has another list than the cluster.",
		"  here:     "+listText(c.List), "  cluster:  "+listText(c.list)+note, action)
}

// hasOtherList reports whether n has another list than the cluster. An older release shows only the seat that follows
// from its list.
func (c *cluster) hasOtherList(n *node) bool {
	s := n.Status
	return s != nil && (c.differs(s.Peers) || s.Seat != nil && *s.Seat != n.seat)
}

func (c *cluster) ofList(n *node) []Finding {
	if !c.hasOtherList(n) || n == c.here && c.differs(c.List) {
		return nil
	}
	variable, theirs := "TICKETING_NODES", listText(n.Status.Peers)
	if !c.UsesNodes {
		variable = "TICKETING_NODES (or TICKETING_PEERS)"
	}
	if !c.differs(n.Status.Peers) {
		theirs = fmt.Sprintf("it takes itself for seat %d", *n.Status.Seat)
	}
	return one("other_list", n, n.name()+" has another list than the cluster.", "  there:    "+theirs,
		"  cluster:  "+listText(c.list), "Set its "+variable+" to the cluster's list, and restart the node.")
}

func (c *cluster) ofDisk(n *node) []Finding {
	if n.Status == nil || !n.Status.DiskFailing() {
		return nil
	}
	seen := "the disk of its state directory is full"
	if n.Status.DiskFailure != "" {
		seen = "it cannot write its state file: " + plain(n.Status.DiskFailure)
	}
	return one("disk", n, n.name()+" reports that "+seen+".",
		"Make room on that disk, or mount it again for writing. Do not restart the node before that.")
}

// ofClientSecrets blames n if its client secrets differ from those of at least as many nodes as its opponents' do.
func (c *cluster) ofClientSecrets(n *node) []Finding {
	opponents := func(n *node) []*node {
		return c.where(func(o *node) bool {
			return n.Status != nil && slices.Contains(n.Status.SecretsDifferFrom, o.seat) ||
				o.Status != nil && slices.Contains(o.Status.SecretsDifferFrom, n.seat)
		})
	}
	others := opponents(n)
	if len(others) == 0 || slices.ContainsFunc(others, func(o *node) bool { return len(opponents(o)) > len(others) }) {
		return nil
	}
	seen := n.name() + " accepts other client secrets than " + seatsText(others) + "."
	if c.SecretShared {
		f := fault("client_secrets", n, seen,
			"All nodes accept one secret of this machine, as during a change of secret.",
			"Finish that change, so that all nodes have the same secrets.")
		f.Fault = false
		return []Finding{f}
	}
	return one("client_secrets", n, seen,
		"Give it the same client secrets as the other nodes, and reload or restart the node.")
}

// ofReadiness finds the nodes that are not ready, as far as the earlier findings do not explain that.
func (c *cluster) ofReadiness(earlier []Finding) (found []Finding) {
	if c.leader == nil {
		explains := func(f Finding) bool { return !strings.HasPrefix(f.Code, "client_") }
		return c.ofLeaderless(slices.ContainsFunc(earlier, explains))
	}
	for _, n := range c.nodes {
		isAbout := func(f Finding) bool { return f.Fault && slices.Contains(f.Seats, n.seat) }
		check := "Check that port " + portOf(n.Addr) + " is open between it and the others, in both directions."
		switch s := n.Status; {
		case slices.ContainsFunc(earlier, isAbout):
		case c.isBeingReplaced(n):
			advice := "Wait until that has joined. If it does not, run this command on the new machine."
			if c.leader.Replacement.Phase == "prepared" {
				advice = "Start the new node. If none is to come, cancel that with `ticketing cluster abort`."
			}
			found = append(found, fault("replacement", n, n.name()+" is being replaced by a new node.", advice))
		case s == nil || !s.Ready && s.NotReadyCode == c.leader.NotReadyCode && !c.serves(): // The verdict has it.
		case !s.Ready && s.NotReadyCode.LacksMajority():
			found = append(found, fault("not_ready", n, n.name()+" does not find the cluster's leader.", check))
		case !s.Ready:
			found = append(found, fault("not_ready", n, n.name()+" is not ready: "+reasonIn(s)+".",
				"That usually ends by itself, so wait. If it lasts for a minute, read the node's log."))
		case n.unheardMillis() > 0:
			seen := "The cluster leader has not heard " + n.name() + forHowLong(n.unheardMillis()) + "."
			found = append(found, fault("not_ready", n, seen, check))
		}
	}
	isFault := func(f Finding) bool { return f.Fault }
	if c.serves() && c.spare() < len(c.nodes)/2 && len(found) == 0 && !slices.ContainsFunc(earlier, isFault) {
		return one("not_ready", nil, "A node does not keep up with the cluster leader, as BEHIND or HEARD shows.",
			"Wait. A node that stays behind needs more CPU or memory.")
	}
	return found
}

// ofLeaderless finds why there is no leader. Unless another fault explains that, all nodes have answered, and only then
// may a new cluster be advised. The older forms of a cluster say themselves what they need from their operator.
func (c *cluster) ofLeaderless(explained bool) (found []Finding) {
	with := func(is func(*engine.Status) bool) []*node {
		return c.where(func(n *node) bool { return n.Status != nil && is(n.Status) })
	}
	empty := with(func(s *engine.Status) bool { return s.NotReadyCode == engine.NotReadyEmpty })
	forming := with(func(s *engine.Status) bool { return s.NotReadyCode == engine.NotReadyBootstrap })
	members := c.where(func(n *node) bool { return n.Status != nil && len(n.Status.Members) > 0 && !n.foreign })
	withRoster := with(func(s *engine.Status) bool { return s.RosterGeneration != nil })
	const afterLoss = "Make sure that the old nodes run nowhere else, and run `ticketing cluster %s --after-loss`."
	speakers := with(func(*engine.Status) bool { return true })
	switch {
	case explained || len(speakers) < len(c.nodes):
		speakers = forming
	case len(forming) > 0 || c.isPartial():
	case len(empty) == len(c.nodes):
		return one("empty", nil,
			"All nodes answer, and are empty. To start the cluster, run `ticketing cluster bootstrap`.",
			"It needs --after-loss if a cluster has ever run on these machines.")
	case c.isMajority(empty):
		return one("lost", nil, "All nodes answer, but cannot refound the cluster, because these are empty: "+
			namesOf(empty)+".", fmt.Sprintf(afterLoss, "bootstrap"))
	case c.isMajority(members):
		return one("no_leader", nil, "All nodes answer, and a majority of them still has the locks, but none leads.",
			"Check that port "+portOf(c.list[0])+" is open between the nodes, and restart none.")
	case len(withRoster) == 0:
		command := "init"
		if c.UsesNodes || len(empty) > 0 || len(c.bestInformed().Peers) > 0 {
			command = "bootstrap"
		}
		return one("lost", nil, "All nodes answer, but most have restarted, and they cannot refound the cluster.",
			fmt.Sprintf(afterLoss, command))
	}
	for _, n := range speakers {
		reason := withoutReferral(n.Status.WhyNotReady)
		if c.isPartial() {
			reason = reasonIn(n.Status) + ". Name all nodes with --peer"
		}
		found = append(found, fault("not_ready", n, n.name()+" is not ready: "+strings.TrimSuffix(reason, ".")+"."))
	}
	return found
}
