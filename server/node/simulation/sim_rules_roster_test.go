//go:build linux

package simulation

import (
	"encoding/binary"
	"maps"
	"slices"

	"ticketing.internal/raft"
	"ticketing.internal/server/node/restart"
	"ticketing.internal/server/system"
)

// simRoster is what the rules know of the roster of one domain.
type simRoster struct {
	recorded  bool                  // the entry with the first roster is committed
	refounded bool                  // the domain has opened as a successor
	granting  map[*simProcess]bool  // that have been ready to grant
	steps     map[simFoundStep]bool // that were taken
}

// simFoundStep is a step of one process towards a successor.
type simFoundStep struct {
	p    *simProcess
	step string
}

func newSimRoster() simRoster {
	return simRoster{granting: map[*simProcess]bool{}, steps: map[simFoundStep]bool{}}
}

// checkOnlyDomain checks a domain that opens: no other one has the processes to commit anything.
func (c *simRules) checkOnlyDomain() {
	for _, other := range c.w.check.rules {
		if other == c || other.members.open == 0 {
			continue
		}
		runs := func(m raft.Member) bool {
			r := other.records[m]
			return r != nil && r.p.alive && r.p.Member.Raft() != nil
		}
		latest := other.configAt(uint64(len(other.committed))).config
		if majorities(raft.Configuration{Voters: latest.Target()}, runs) {
			c.w.fail("one domain", "domain %x opens, and %x still has a majority of %v",
				c.domain[:4], other.domain[:4], latest)
		}
	}
}

// checkChanging checks a leader that appends a joint entry. If that lets another machine in, both slots of its state
// file say so.
func (c *simRules) checkChanging(r *simRecord) {
	registry := r.p.Member.Raft().Registry() // its own: a leader that is deposed may be far behind what is committed
	under := registry.Replacement
	predecessor := c.records[under.Predecessor] // nil in a vacant seat
	sameDisk := under.Home == raft.Home{}
	if predecessor != nil && !registry.Roster.Marked {
		sameDisk = c.hosts[under.Newcomer.Incarnation] == predecessor.p.h
	}
	if registry.Roster.IsZero() || sameDisk {
		return
	}
	file, whole := r.p.h.disk.files[system.StateName], 0
	for at := 0; at < len(file); at += restart.SlotSize {
		slot, err := restart.Open(file[at : at+restart.SlotSize])
		if err != nil {
			continue // torn by a write that has failed
		}
		m, err := restart.DecodeMarker(slot)
		if err != nil || m.Changing != under.Newcomer.NodeID || m.Roster.IsZero() {
			c.w.fail("changing", "%v lets %v in, and a slot of its marker says %+v", r.p, under.Newcomer, m)
		}
		whole++
	}
	if whole == 0 {
		c.w.fail("changing", "%v lets %v in, and has no marker", r.p, under.Newcomer)
	}
}

// lookAtRoster checks what shows of rosters between the steps of a process.
func (c *simRules) lookAtRoster(p *simProcess) {
	if c.w.losses != nil {
		c.noteFoundStep(p)
	}
	if c.w.waiting != nil {
		c.w.waiting.noteStep(p)
	}
	node := p.Member.Raft()
	if node == nil {
		return
	}
	registry := node.Registry()
	if p.older && !registry.Roster.IsZero() {
		c.w.fail("versions", "%v speaks peer protocol 2, and has applied a roster", p)
	}
	if p.serves() && !c.roster.granting[p] && p.Member.Unready(p.local()).Code == "" {
		c.roster.granting[p] = true
		c.checkLeasesEnded(p, registry.TokenBase)
	}
	if registry.Open && registry.RefoundedMillis != 0 && !c.roster.refounded {
		c.roster.refounded = true
		c.w.cover["a cluster is refounded"]++
		if registry.Roster.Generation > 1 {
			c.w.cover["a cluster is refounded after a replacement"]++
		}
	}
}

// checkLeasesEnded checks a leader that begins to grant: no client relies on a lease of an earlier domain, whose tokens
// are at most base.
func (c *simRules) checkLeasesEnded(p *simProcess, base uint64) {
	for _, key := range slices.Sorted(maps.Keys(c.w.check.holders)) {
		if h := c.w.check.holders[key]; h.token <= base && h.until > c.w.now {
			c.w.fail("leases of a lost domain", "%v grants, and owner %d has %q for %d ms more", p, h.owner, key,
				(h.until-c.w.now)/ms)
		}
	}
}

// noteFoundStep tells the aims how far a process has come with a successor.
func (c *simRules) noteFoundStep(p *simProcess) {
	step := ""
	switch m := p.Member; {
	case m.Plan.Bootstrap == nil || m.Plan.Bootstrap.Generation == 0:
		if k := p.h.disk.marker; k != nil && k.Successor != "" {
			step = "successor taken"
		}
	case m.Raft() == nil && p.accepted == nil:
		step = "successor started"
	case m.Raft() == nil:
		step = "successor accepted"
	case !m.Raft().Registry().Bootstrapped:
		step = "successor in Raft"
	case !m.Raft().Registry().Open:
		step = "successor bootstrapped"
	default:
		step = "successor open"
	}
	if at := (simFoundStep{p, step}); step != "" && !c.roster.steps[at] {
		c.roster.steps[at] = true
		c.w.stepped(p, step)
	}
}

// format returns the highest format among the whole slots of the state file; 0 if there is none.
func (d *simDisk) format() (format uint16) {
	for slot := range slices.Chunk(d.files[system.StateName], restart.SlotSize) {
		if _, err := restart.Open(slot); err == nil { // The damage of another may be in its format.
			format = max(format, binary.BigEndian.Uint16(slot[len(restart.Magic):]))
		}
	}
	return format
}
