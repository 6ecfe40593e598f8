package torture

// The losses from which a cluster recovers by itself. No operator helps it.

import (
	"slices"
	"time"
)

// around returns the seats in their order, beginning with n.
func (t *torture) around(n *node) []*node {
	return slices.Concat(t.seats, t.seats)[t.seat(n)-1:][:len(t.seats)]
}

// split returns a bare majority that begins with n, and the other seats.
func (t *torture) split(n *node) (majority, rest []*node) {
	seats, needed := t.around(n), len(t.seats)/2+1
	return seats[:needed:needed], seats[needed:]
}

// killMajority leaves the rest running.
func (t *torture) killMajority(n *node) (restart func()) {
	t.loseLocks()
	majority, _ := t.split(n)
	return t.crash(majority...)
}

// killAllAndWipe has all nodes return, one of them with an empty disk.
func (t *torture) killAllAndWipe(n *node) (restart func()) {
	restart = t.crash(t.seats...)
	t.wipe(n)
	t.comeback = func() { t.awaitSuccessor(t.around(n)[1:]) }
	return restart
}

// killAllForAMajority has a bare majority return. The others follow when the successor serves.
func (t *torture) killAllForAMajority(n *node) (restart func()) {
	founders, late := t.split(n)
	t.crash(t.seats...)
	t.comeback = func() {
		t.awaitSuccessor(founders)
		t.returnLate(late)
	}
	return t.crash(founders...)
}

// killAllTwice loses the successor too. The second majority has only one machine in common with the first.
func (t *torture) killAllTwice(n *node) (restart func()) {
	first, _ := t.split(n)
	second, late := t.split(first[len(first)-1])
	t.crash(t.seats...)
	t.comeback = func() {
		t.awaitSuccessor(first)
		t.history.HiddenRetries = true // Tokens can be counted across one loss only.
		t.kill(first...)
		t.crash(second...)()
		t.awaitSuccessor(second)
		t.returnLate(late)
	}
	return t.crash(first...)
}

// killMajorityForOne has one of the killed nodes return. It needs the survivors, which first wait for the others.
func (t *torture) killMajorityForOne(n *node) (restart func()) {
	killed, survivors := t.split(n)
	t.loseLocks()
	t.kill(killed...)
	t.comeback = func() {
		t.awaitSuccessor(append(survivors, n))
		t.returnLate(killed[1:])
	}
	return t.crash(n)
}

// killMajorityBehindACut has the killed nodes return where the survivors cannot reach them.
func (t *torture) killMajorityBehindACut(n *node) func() {
	founders, survivors := t.split(n)
	t.loseLocks()
	restart := t.crash(founders...)
	t.comeback = func() { // The cut begins here, because the end of another fault of the network would end it too.
		heal := t.network.Separate(t.sides(survivors...))
		restart()
		t.awaitSuccessor(founders)
		heal()
	}
	return nil
}

// awaitSuccessor waits until these nodes have founded a successor, and lets clients use it for a while.
func (t *torture) awaitSuccessor(founders []*node) {
	t.skipPause(founders)
	t.await("the successor to serve", func() bool { return t.leader() != nil })
	t.done["(a cluster that a majority has refounded)"]++
	t.pause(time.Second + upTo(t.random, 2*time.Second))
}

// returnLate starts the machines that have missed the refounding, half of them with an empty disk.
func (t *torture) returnLate(late []*node) {
	for _, n := range late {
		if t.random.IntN(2) == 0 {
			t.done["(a latecomer with an empty disk)"]++
			t.wipe(n)
		}
		t.start(n)
	}
}

// comeBack waits until a lost cluster has a successor. It gets no help, unless its harm has set t.comeback.
func (t *torture) comeBack() {
	if t.pause(time.Second); t.leader() != nil {
		t.Fatal("a cluster serves though a majority of its processes has ended")
	}
	t.paused = true
	for _, n := range t.machines {
		n.mayFail = true // Each restarts itself, to take part.
	}
	if rest := t.comeback; rest != nil {
		t.comeback = nil
		rest()
		return
	}
	t.awaitSuccessor(t.seats)
}
