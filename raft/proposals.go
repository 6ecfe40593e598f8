package raft

import "slices"

// proposals follows this node's undecided proposals in the order of proposing, so that each is settled exactly once. A
// leader takes none before its Noop is applied, and by then those of its earlier reigns are decided.
// Entries of one term are the proposals of one reign, and runs of neighbouring indexes keep the list short.
type proposals struct {
	runs []proposalRun
	held heldProposals
}

// proposalRun is a run of proposals at the indexes first..last of one term. Term 0: they are known never to take effect.
type proposalRun struct {
	term        uint64
	first, last uint64
}

func (r proposalRun) count() int { return int(r.last - r.first + 1) }

// heldProposals wait while leadership is being transferred.
type heldProposals struct {
	data []byte
	ends []int
}

// add notes the proposal that was appended at index.
func (p *proposals) add(term, index uint64) {
	if k := len(p.runs); k > 0 {
		if r := &p.runs[k-1]; r.term == term && r.last+1 == index {
			r.last = index
			return
		}
	}
	p.runs = append(p.runs, proposalRun{term: term, first: index, last: index})
}

// hold keeps a copy of data until it may be appended.
func (p *proposals) hold(data []byte) {
	p.held.data = append(p.held.data, data...)
	p.held.ends = append(p.held.ends, len(p.held.data))
}

// release hands the held proposals out in order and forgets them.
func (p *proposals) release(propose func(data []byte)) {
	from := 0
	for _, end := range p.held.ends {
		propose(p.held.data[from:end])
		from = end
	}
	p.held.data, p.held.ends = p.held.data[:0], p.held.ends[:0]
}

// kill notes that the held proposals will never be appended. Older ones may be undecided still, and come first.
func (p *proposals) kill() {
	if count := len(p.held.ends); count > 0 {
		p.runs = append(p.runs, proposalRun{first: 1, last: uint64(count)})
		p.held.data, p.held.ends = p.held.data[:0], p.held.ends[:0]
	}
}

// resolve says what the entry committed at (index, term) decides: how many of the oldest proposals are lost, and whether the next one
// is this entry. Terms never fall along a log, so that no proposal of an earlier one can follow.
func (p *proposals) resolve(index, term uint64) (lost int, own bool) {
	lost = p.settleBefore(term)
	if len(p.runs) == 0 || p.runs[0].term != term || p.runs[0].first != index {
		return lost, false
	}
	if r := &p.runs[0]; r.first < r.last {
		r.first++
	} else {
		p.pop()
	}
	return lost, true
}

// settleBefore takes those of terms before the given one off the head.
func (p *proposals) settleBefore(term uint64) int {
	lost := 0
	for len(p.runs) > 0 && p.runs[0].term < term {
		lost += p.runs[0].count()
		p.pop()
	}
	return lost
}

// settleDead takes those off the head that are known to be lost.
func (p *proposals) settleDead() int { return p.settleBefore(1) }

// covered removes the proposals that a snapshot covers whose last entry is (index, term), and returns how many: their fate is unknown.
// Dead ones before them are counted as unknown too, so that proposals are settled in order. Those behind it are dead if their term is
// an earlier one. If it is the same they may still be committed, even where this node's log does not hold them any more.
func (p *proposals) covered(index, term uint64) int {
	isCovered := func(r proposalRun) bool { return r.term != 0 && r.first <= index }
	unknown := 0
	for slices.ContainsFunc(p.runs, isCovered) {
		r := &p.runs[0]
		if r.term != 0 && r.last > index {
			unknown += int(index - r.first + 1)
			r.first = index + 1
			break
		}
		unknown += r.count()
		p.pop()
	}
	for i := range p.runs {
		if p.runs[i].term < term {
			p.runs[i].term = 0
		}
	}
	return unknown
}

// deadHead reports whether the oldest proposal is known to be lost.
func (p *proposals) deadHead() bool { return len(p.runs) > 0 && p.runs[0].term == 0 }

func (p *proposals) pop() {
	copy(p.runs, p.runs[1:])
	p.runs = p.runs[:len(p.runs)-1]
}

// undecided counts them all.
func (p *proposals) undecided() int {
	count := len(p.held.ends)
	for _, r := range p.runs {
		count += r.count()
	}
	return count
}
