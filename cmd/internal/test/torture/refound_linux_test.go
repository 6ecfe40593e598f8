package torture

// The losses after which an operator runs `ticketing cluster refound`.

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"ticketing.internal/cmd/internal/test/fault"
)

// killAllForAnOperator has the nodes come back with TICKETING_AFTER_LOSS=wait.
func (t *torture) killAllForAnOperator(*node) (restart func()) {
	t.byHand = true
	t.comeback = func() { t.refound(false) }
	return t.crash(t.seats...)
}

// killMajorityForAnOperator has a majority come back with TICKETING_AFTER_LOSS=wait, and leaves the rest running.
func (t *torture) killMajorityForAnOperator(n *node) (restart func()) {
	t.byHand = true
	t.comeback = func() { t.refound(false) }
	return t.killMajority(n)
}

// killAllInReplacement cuts the power while a machine is replaced, or just after. The old machine comes back too.
func (t *torture) killAllInReplacement(n *node) (restart func()) {
	t.replace(n)
	fault.Pause(upTo(t.random, 600*time.Millisecond))
	t.loseLocks()
	t.byHand = t.random.IntN(2) == 0
	t.comeback = func() {
		if !t.refound(true) {
			t.kill(t.spare)
			t.crash(t.seats...)()
			t.runBootstrap("--after-loss")
		}
	}
	return t.crash(t.machines...)
}

// refounding is what is needed of `ticketing cluster refound --json`.
type refounding struct {
	Why, Domain string
	Nodes       []struct {
		Seat     int
		PeerAddr string `json:"peer_addr"`
		State    string
	}
}

// hasLeader reports whether a node knows a cluster leader.
func (r refounding) hasLeader() bool {
	for _, n := range r.Nodes {
		if n.State == "has_leader" {
			return true
		}
	}
	return false
}

// refound gets the same machines to found the next cluster: by the command if t.byHand, else by themselves. It reports
// false if the command advises --after-loss, which it may do only after a loss during a replacement.
func (t *torture) refound(replacing bool) (done bool) {
	interrupts := t.random.IntN(2) == 0
	t.await("the cluster to be refounded", func() bool {
		if done = t.all(func(s status) bool { return s.NotReadyCode == "recovering" }); done {
			return true
		}
		result := t.runRefound(1 + t.random.IntN(2))
		if result.hasLeader() {
			t.takeSeats(result)
			return false
		}
		if result.Domain == "" {
			return replacing && strings.Contains(result.Why, "--after-loss") && !t.waitsForASeat(result.Why)
		}
		t.done["(a founding that an operator has begun)"]++
		t.takeSeats(result)
		if interrupts {
			interrupts = false
			t.pause(upTo(t.random, 500*time.Millisecond))
			t.done["(a founding that is interrupted)"]++
			t.crash(pick(t.random, t.seats...))()
		}
		t.pause(2 * time.Second)
		return false
	})
	if done {
		t.done["(a cluster that is refounded)"]++
	} else {
		t.done["(a cluster that cannot be refounded)"]++
	}
	return done
}

// waitsForASeat reports whether the command misses a node that runs, and so will answer.
func (t *torture) waitsForASeat(why string) bool {
	return strings.Contains(why, "could not be asked") && slices.ContainsFunc(t.machines, func(n *node) bool {
		return n.ended != nil && strings.Contains(why, peerAddr(n.Host))
	})
}

// runRefound has some operators run the command at once. It returns the result of one that has succeeded, or of any.
// They only ask if the nodes are set to recover by themselves.
func (t *torture) runRefound(operators int) refounding {
	args := []string{"refound", "--json", "--timeout", "3s"}
	if !t.byHand {
		args = append(args, "--ask")
	}
	results := make([]refounding, operators)
	var running sync.WaitGroup
	for i := range results {
		running.Go(func() {
			out, _ := t.control(args...)
			json.Unmarshal([]byte(out), &results[i]) // A command that fails prints nothing, and is run again.
			t.note("refound: %+v", results[i])
		})
	}
	running.Wait()
	return results[max(0, slices.IndexFunc(results, func(r refounding) bool { return r.Domain != "" }))]
}

// takeSeats gives each seat to the machine that has it in the successor, and switches the other one off. A replacement
// that the loss has cut short leaves the seat to the old machine.
func (t *torture) takeSeats(result refounding) {
	for _, n := range result.Nodes {
		if n.PeerAddr == peerAddr(t.spare.Host) && n.Seat != 0 && n.State != "not_in_roster" {
			t.seats[n.Seat-1], t.spare = t.spare, t.seats[n.Seat-1]
			break
		}
	}
	t.kill(t.spare)
}
