//go:build unix

package simulation

import (
	"slices"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
)

// simAim is a fault that waits for a step of some node: what goes wrong in the midst of a replacement would otherwise be seen once in
// thousands of runs.
type simAim struct {
	step  string
	nth   int   // which occurrence, from 1
	delay int64 // ns behind it
	whom  int   // 0: whom the step happened to; 1: the leader; 2: any machine
	fault int
	span  int64
}

// simSteps are the steps that aims wait for. Those of a replacement come from simRules.
var simSteps = []string{
	"joint proposed", "joint proposed", "joint received", "joint received", "joint committed", "joint committed", "final proposed", "final proposed",
	"final received", "final committed", "admitted", "elected", "voted", "snapshot", "snapshot ended", "installed", "transfer", "timeout now",
}

// aims draws some, and replaces nodes all the time, alive and dead, until end.
func (w *world) aim(end int64) {
	w.cover["a run aims at the steps of replacements"]++
	for i := range 2 + w.rng.IntN(10) {
		aim := simAim{
			step: simSteps[w.rng.IntN(len(simSteps))], nth: 1 + w.rng.IntN(5), delay: simPick(w.rng, 0, 0, w.between(0, 50*ms), w.between(0, 2*sec)),
			whom: w.rng.IntN(3), fault: w.rng.IntN(6), span: w.between(300*ms, 4*sec),
		}
		if w.takes("aim", i) {
			w.aims = append(w.aims, aim)
		}
	}
	w.often("replacement", 1, sec, 8*sec, end, func() { w.replace(w.hosts[w.rng.IntN(len(w.hosts))], w.chance(200)) })
}

// stepped has the aims strike that wait for this step.
func (w *world) stepped(p *simProcess, step string) {
	w.stallAtStep(step)
	if w.losses != nil {
		w.losses.stepped(p, step)
	}
	if w.waiting != nil {
		w.waiting.stepped(p, step)
	}
	for i := range w.aims {
		a := &w.aims[i]
		if a.step != step {
			continue
		}
		if a.nth--; a.nth == 0 {
			w.after(a.delay, func() { w.strike(a, p.h) })
		}
	}
}

func (w *world) strike(a *simAim, h *simHost) {
	if l := w.leader(); a.whom == 1 && l != nil {
		h = l.h
	} else if a.whom == 2 {
		h = w.hosts[w.rng.IntN(len(w.hosts))]
	}
	if w.healed || h.running == nil {
		return
	}
	w.logf("== aimed at %s: fault %d at machine %d", a.step, a.fault, h.index+1)
	switch a.fault {
	case 0, 1:
		w.part(func(i int) bool { return i == h.index }, a.span)
	case 2: // two camps
		side := w.rng.IntN(1 << len(w.hosts))
		w.part(func(i int) bool { return side>>i&1 == 1 }, a.span)
	case 3:
		h.running.pause(a.span)
	case 4:
		w.transfer(h)
	case 5:
		if w.spares(h) {
			h.running.crash(w.chance(500))
			w.after(w.between(10*ms, 3*sec), h.start)
		}
	}
}

// part cuts the machines that are in off from the others for a while.
func (w *world) part(in func(i int) bool, span int64) {
	set := func(cut bool) {
		for a := range w.hosts {
			for b := range w.hosts {
				if in(a) != in(b) {
					w.setCut(a, b, false, cut)
				}
			}
		}
	}
	set(true)
	w.after(span, func() { set(false) })
}

// spares reports whether the processes that run are majorities without h's: what crashes loses its vote for good. One that
// has asked for its last yes to stop is as good as gone, for that yes may be on its way.
func (w *world) spares(h *simHost) bool {
	r := h.running.rules
	if r.initial == nil { // The process looks for a cluster, so it has no vote to lose.
		return true
	}
	latest := r.configAt(uint64(len(r.committed)))
	configs := []raft.Configuration{latest.config}
	for _, other := range w.hosts {
		if p := other.running; p != nil && r.records[p.Member.Self] != nil {
			configs = append(configs, r.records[p.Member.Self].config())
		}
	}
	lives := func(m raft.Member) bool {
		return slices.ContainsFunc(w.hosts, func(o *simHost) bool {
			return o != h && o.running != nil && o.running.Member.Self == m && o.running.Member.Raft() != nil && o.running.StopStep < engine.StopAskingAgain
		})
	}
	return !slices.ContainsFunc(configs, func(c raft.Configuration) bool { return len(c.Voters) > 0 && !majorities(c, lives) })
}
