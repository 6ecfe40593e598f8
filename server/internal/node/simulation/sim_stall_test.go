//go:build unix

package simulation

import (
	"slices"
	"strings"

	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/server/internal/system"
)

// What a run of many seeds must have seen of this file.
const (
	pausedInSnapshot = "a process stands still during a snapshot"
	pausedInReboot   = "a process stands still during a reboot of all nodes"
	slotIsDamaged    = "a slot of a state file is damaged"
)

// longPause draws 0.3 to 15 s. Half of the pauses are just over an election timeout.
func (w *world) longPause() int64 { return w.between(300*ms, simPick(w.rng, sec, 15*sec)) }

// stallSoon has any node stand still within the next few round trips.
func (w *world) stallSoon(what string) {
	w.after(w.between(0, 4*w.delay()), func() {
		p := w.hosts[w.rng.IntN(len(w.hosts))].running
		if p != nil && !p.paused && w.stalling {
			span := w.longPause()
			w.cover[what]++
			w.logf("== %s: %v, %d ms", what, p, span/ms)
			p.pause(span)
		}
	})
}

// stallAtStep follows a step of some node: snapshots, and the stops of a reboot, attract pauses.
func (w *world) stallAtStep(step string) {
	switch {
	case !w.stalling:
	case step == "snapshot" && w.chance(400):
		w.stallSoon(pausedInSnapshot)
	case step == "stopped" && w.rebooting && w.chance(700):
		w.stallSoon(pausedInReboot)
	}
}

// endStalls ends all pauses and begins no others, and waits until the cluster is whole.
func (w *world) endStalls() {
	w.stalling, w.rebooting = false, false
	w.heal()
	w.await("the cluster is whole without pauses", 150*sec, w.whole)
}

// slowDown delays everything between the machines by up to 80 ms, for some seconds.
func (w *world) slowDown(*simHost) bool {
	w.detour = max(w.between(0, 80*ms)-w.opt.latency-w.opt.jitter, 0)
	w.after(w.between(sec, 10*sec), func() { w.detour = 0 })
	return w.detour > 0
}

// breakResolver has the lookups of a machine fail, or take long, for some seconds.
func (w *world) breakResolver(h *simHost) bool {
	h.resolver = simPick(w.rng, resolverStopped, resolverSilent, resolverSlow)
	w.after(w.between(sec, 15*sec), func() { h.resolver = resolverWorks })
	return h.running != nil
}

// damageSlot flips a bit in either slot of a state file whose process has ended, or zeroes that slot. It leaves alone a
// file of which a slot is torn or unused, because with no whole slot the server needs its operator.
func (h *simHost) damageSlot() {
	w, file := h.w, h.disk.files[system.StateName]
	if found, err := restart.Open(file); err != nil || found.OtherDamaged || found.Number == 1 {
		return
	}
	slot := file[w.rng.IntN(2)*restart.SlotSize:][:restart.SlotSize]
	if w.chance(200) {
		clear(slot)
	} else {
		slot[w.rng.IntN(64)] ^= 1 << w.rng.IntN(8)
	}
	w.cover[slotIsDamaged]++
	w.logf("== %s (machine %d)", slotIsDamaged, h.index+1)
}

// checkPermission fails a random run in which a node stops without permission. That takes a crash that leaves no
// majority, the whole patience, or a second signal, and a random run has none of them. But a crash during a partition
// can make the other nodes refound the cluster, and then nobody is left to ask.
func (w *world) checkPermission(p *simProcess, message string) {
	if !w.random || !strings.HasPrefix(message, "this node stops without permission") {
		return
	}
	hasLeftForASuccessor := func(h *simHost) bool {
		k := h.disk.marker
		return k != nil && (k.Domain == p.Domain && k.Successor != "" || slices.Contains(k.Earlier, p.Domain))
	}
	if !slices.ContainsFunc(w.hosts, hasLeftForASuccessor) {
		w.fail("permission", "%v stops without it", p)
	}
}
