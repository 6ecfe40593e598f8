package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/server/node/engine"
)

// Reason returns why a node is not ready, as the node has worded it. The advice of an older release, which reports no
// links, is left out: it is a guess, and may be to replace a healthy node or cluster.
func Reason(s *engine.Status) string {
	trusted := s.Mode != "cluster" || len(s.Links) > 0 || len(s.Peers) > 0
	if trusted || s.NotReadyCode == engine.NotReadyBootstrap || s.Refound != nil && s.Refound.Possible {
		return s.WhyNotReady
	}
	reason, _, _ := strings.Cut(s.WhyNotReady, "; ")
	reason, _, _ = strings.Cut(reason, ": to ")
	return reason
}

// BrokenLinks returns a sentence about each link of a node that is not ok.
func BrokenLinks(s *engine.Status) (list []string) {
	for _, l := range s.Links {
		if l.Code != engine.LinkOK {
			list = append(list, fmt.Sprintf("seat %v has %s %s (seat %d)%s%s", cli.Known(s.Seat), seenAt(l.Code),
				plain(l.Addr), l.Seat, forHowLong(l.ForMs), detail(l)))
		}
	}
	return list
}

// plain makes the text of another node safe for a terminal.
func plain(text string) string { return cli.PlainText(text) }

func reasonIn(s *engine.Status) string { return withoutReferral(Reason(s)) }

// withoutReferral drops the part of a node's reason that refers to the command which prints it.
func withoutReferral(reason string) string {
	reason = strings.ReplaceAll(reason, "; "+engine.MajorityAdvice, "")
	return plain(strings.ReplaceAll(reason, ", and "+engine.MajorityAdvice, ""))
}

// fault returns a finding that blames n, which may be nil.
func fault(code string, n *node, lines ...string) Finding {
	f := Finding{Seats: []int{}, Code: code, Fault: true, Text: strings.Join(lines, "\n")}
	if n != nil {
		f.Seats = seatsOf([]*node{n})
	}
	return f
}

func one(code string, n *node, lines ...string) []Finding { return []Finding{fault(code, n, lines...)} }

// whoSees says who has seen what at the peer port of one node, in a sentence for each code.
func whoSees(seen []sighting) string {
	var sentences []string
	for len(seen) > 0 {
		first := seen[0]
		var witnesses []*node
		for _, s := range seen {
			if s.Code == first.Code && s.from != nil {
				witnesses = append(witnesses, s.from)
				first.ForMs = min(first.ForMs, s.ForMs)
			}
		}
		subject := "This machine has"
		if len(witnesses) == 1 {
			subject = "S" + seatsText(witnesses)[1:] + " has"
		} else if len(witnesses) > 1 {
			subject = "S" + seatsText(witnesses)[1:] + " have"
		}
		port := plain(first.to.Addr)
		if first.Code == engine.LinkNoAnswer {
			port = "its port " + portOf(first.to.Addr)
		}
		sentences = append(sentences, fmt.Sprintf("%s %s %s%s%s.", subject, seenAt(first.Code),
			port, forHowLong(first.ForMs), detail(first.StatusLink)))
		seen = slices.DeleteFunc(slices.Clone(seen), func(s sighting) bool { return s.Code == first.Code })
	}
	return strings.Join(sentences, "\n")
}

// whatItSees says what one observer has seen at several nodes. All sightings have the same code.
func whatItSees(subject string, seen []sighting) string {
	var targets []*node
	first := seen[0]
	for _, s := range seen {
		targets = append(targets, s.to)
		first.ForMs = min(first.ForMs, s.ForMs)
	}
	return fmt.Sprintf("%s has %s the peer port of %s%s%s.", subject, seenAt(first.Code), seatsText(targets),
		forHowLong(first.ForMs), detail(first.StatusLink))
}

// seenAt returns the words between "has" and a port.
func seenAt(code engine.LinkCode) string {
	if code == engine.LinkNoAnswer {
		return "had no answer from"
	}
	return "seen " + plain(code.Describe()) + " at"
}

// detail returns the error of a link, if that says more than its code.
func detail(l engine.StatusLink) string {
	if l.Error == "" || l.Code != engine.LinkCertificate && l.Code != engine.LinkOtherNode {
		return ""
	}
	return ": " + plain(l.Error)
}

func forHowLong(millis int64) string {
	if millis < 1000 {
		return ""
	}
	return " for " + cli.Roughly(time.Duration(millis)*time.Millisecond)
}

// name is "10.0.0.3 (seat 3)". It has the port too, unless that is the usual one.
func (n *node) name() string {
	if n.seat == 0 {
		return hostOf(n.Addr)
	}
	return fmt.Sprintf("%s (seat %d)", hostOf(n.Addr), n.seat)
}

func namesOf(list []*node) string {
	var names []string
	for _, n := range list {
		names = append(names, n.name())
	}
	return joinWithAnd(names)
}

func seatsOf(list []*node) []int {
	seats := []int{}
	for _, n := range list {
		if n.seat != 0 {
			seats = append(seats, n.seat)
		}
	}
	return seats
}

// seatsText is "seat 3" or "seats 1 and 2". If a seat is unknown, it names the hosts.
func seatsText(list []*node) string {
	var numbers []string
	for _, seat := range seatsOf(list) {
		numbers = append(numbers, strconv.Itoa(seat))
	}
	switch {
	case len(numbers) < len(list):
		return namesOf(list)
	case len(numbers) == 1:
		return "seat " + numbers[0]
	}
	return "seats " + joinWithAnd(numbers)
}

func joinWithAnd(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

func ordinal(seat int) string {
	return cmp.Or(map[int]string{1: "first", 2: "second", 3: "third", 4: "fourth", 5: "fifth"}[seat], "last")
}

// listText spells peer addresses as TICKETING_NODES does.
func listText(addrs []string) string {
	var hosts []string
	for _, addr := range addrs {
		hosts = append(hosts, hostOf(addr))
	}
	return strings.Join(hosts, ",")
}

func hostOf(addr string) string { return plain(strings.TrimSuffix(addr, ":5325")) }

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return plain(port)
}
