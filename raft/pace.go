package raft

import "time"

// Rejoins of a seat are at least this far apart: the pause doubles for a process that loops.
const (
	minRejoinPause = 10 * time.Second
	maxRejoinPause = 5 * time.Minute
)

// pace bounds how often a process that loops can have its seat replaced. Each node counts its own ticks from the rejoins that it applies:
// the clocks of two leaders may be far apart. One that has come by a snapshot since then does not know, and lets the next one in.
type pace struct {
	last  uint64 // tick of the last rejoin
	pause uint64 // ticks that the next one has to wait since then
}

// RejoinPause returns how long the next rejoin of seat s has to wait here; 0: it may come.
func (n *Node) RejoinPause(s Seat) time.Duration {
	p := n.paces[s]
	return time.Duration(max(p.last+p.pause, n.now)-n.now) * n.cfg.Tick
}

// isPaced reports whether the rejoin c comes too soon after the last one of its seat.
func (n *Node) isPaced(c *Control) bool { return !c.Planned && n.RejoinPause(c.Seat) > 0 }

// loops reports whether a process of seat s that rejoins now comes back so soon that it may do so again and again.
func (n *Node) loops(s Seat) bool {
	p := n.paces[s]
	return n.now < p.last+2*p.pause
}

// noteRejoin follows a rejoin that was applied.
func (n *Node) noteRejoin(s Seat) {
	pause := n.ticks(minRejoinPause)
	if n.loops(s) {
		pause = min(2*n.paces[s].pause, n.ticks(maxRejoinPause))
	}
	n.paces[s] = pace{last: n.now, pause: pause}
}
