// Package diagnosis turns what the nodes and a command have observed into a verdict and advice. It is a pure function
// of its input, and it is the one place in which the commands decide who is at fault.
//
// A broken connection has two ends, and each end accuses the other. The rule is to blame the odd one out: a node that
// nobody reaches, or a node or this machine that fails to reach those whom the others reach.
//
//	diagnosis.go  the input, the result and the verdict: start here
//	cluster.go    sorts the reports into seats
//	blame.go      decides who is to blame for a broken connection
//	links.go      the findings about connections
//	state.go      the findings about what nodes report of themselves
//	words.go      wording, also for `ticketing status`
package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"ticketing.internal/server/node/engine"
)

// Survey is everything that a command has observed.
type Survey struct {
	Reports []Report
	// List has the peer addresses of this machine's TICKETING_NODES. It is nil if other addresses were asked.
	List []string
	// UsesNodes and UsesTLS say whether the command has TICKETING_NODES, and a certificate for the peer ports.
	UsesNodes, UsesTLS bool
	// SecretVariable is the variable from which the command has the cluster secret.
	SecretVariable string
	// SecretShared says that every member has accepted one and the same client secret from the command.
	SecretShared bool
}

// Report is what the command has seen at one peer address.
type Report struct {
	Addr string
	// Local says that the address is one of this machine.
	Local bool
	// Status is the node's answer. If it is nil, Code and Error say what was seen instead.
	Status *engine.Status
	Code   engine.LinkCode
	Error  string
	// BadCertificate says that the node's certificate has expired or names another host, whoever asks.
	BadCertificate bool
	// ClientAddr is the node's client port, or "" if that is unknown. ClientCode is what a dial has seen there.
	ClientAddr string
	ClientCode engine.LinkCode
}

// Diagnosis is the result. Its texts are safe to print on a terminal.
type Diagnosis struct {
	// Verdict is healthy, degraded, waiting, down or unknown. Summary says the same in a sentence.
	Verdict  string    `json:"verdict"`
	Summary  string    `json:"summary"`
	Findings []Finding `json:"findings"`
}

// Finding is an observation, and what to do about it.
type Finding struct {
	// Seats are those to blame. There are none if this machine is to blame, and is no node.
	Seats []int `json:"seats"`
	// Code is the code of a link, or one of the further codes in docs/reference/reference.md.
	Code  string `json:"code"`
	Fault bool   `json:"fault"`
	Text  string `json:"text"`
}

// Diagnose says what is wrong with the cluster.
func Diagnose(s *Survey) Diagnosis {
	c := newCluster(s)
	findings := append([]Finding{}, c.ofOwnList()...)
	findings = append(findings, c.ofThisMachine()...)
	findings = append(findings, c.ofSilentMajority()...)
	for _, n := range c.nodes {
		found := slices.Concat(c.ofPeerPort(n), c.ofClientPort(n), c.ofList(n), c.ofDisk(n), c.ofClientSecrets(n))
		findings = append(findings, found...)
	}
	findings = append(findings, c.ofReadiness(findings)...)
	slices.SortStableFunc(findings, func(a, b Finding) int { return slices.Compare(a.Seats, b.Seats) })
	verdict, summary := c.verdict(slices.ContainsFunc(findings, func(f Finding) bool { return f.Fault }))
	return Diagnosis{Verdict: verdict, Summary: summary, Findings: findings}
}

// Healthy reports whether every node answers and is ready, and no fault was found.
func (d *Diagnosis) Healthy() bool { return d.Verdict == "healthy" }

// Headline returns the line with the verdict.
func (d *Diagnosis) Headline() string { return strings.ToUpper(d.Verdict) + ": " + d.Summary + "\n" }

// Paragraphs returns the findings, each node's in one paragraph that follows an empty line.
func (d *Diagnosis) Paragraphs() string {
	var text strings.Builder
	for i, f := range d.Findings {
		if i == 0 || !slices.Equal(f.Seats, d.Findings[i-1].Seats) {
			text.WriteString("\n")
		}
		text.WriteString(f.Text + "\n")
	}
	return text.String()
}

func (c *cluster) verdict(faulty bool) (verdict, summary string) {
	if c.leader == nil {
		heardOf := c.where(func(n *node) bool { return n.Status != nil || c.hasStopped(n) })
		switch {
		case len(c.where((*node).isReady)) > 0:
			return "unknown", "the cluster has a leader, but this machine cannot ask it. Stop no node."
		case !c.isPartial() && c.isMajority(heardOf):
			return "down", "the cluster has no leader, and grants no locks."
		}
		return "unknown", "this machine finds no cluster leader, so it cannot tell whether locks are granted."
	}
	spare := c.spare()
	survives := "the cluster grants locks, and survives 1 more failure"
	if spare > 1 {
		survives = fmt.Sprintf("the cluster grants locks, and survives %d more failures", spare)
	}
	switch {
	case !c.serves():
		return "waiting", "the cluster has a leader, but grants no locks yet: " + reasonIn(c.leader) + "."
	case spare == 0:
		return "degraded", "the cluster grants locks, but one more failure would end that. Stop no node."
	case faulty:
		return "degraded", survives + ", but a fault was found."
	}
	return "healthy", survives + "."
}
