//go:build unix

package job

import (
	"cmp"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	ms = time.Millisecond
	s  = time.Second
)

// story is what happens to a command. A time that is left out does not come.
type story struct {
	plainOnce       bool
	commandOnly     bool
	deadline        time.Duration // Without one, the deadline keeps moving, as that of a lead does.
	signals         map[time.Duration]syscall.Signal
	exits, restEnds time.Duration
	keeperIsKilled  time.Duration
}

// play returns the steps of an ending with a lease of 30 s and a grace of 3 s. It asks only when something has
// happened, or at the time that the ending has named.
func (st story) play() string {
	permit := Permit{Grace: 3 * s, Lease: 30 * s}
	if !st.plainOnce {
		permit.Deadline = time.Now
	}
	e := newEnding(permit, true)
	names := map[action]string{
		warn: "warn", terminateRest: "terminate the rest", kill: "kill", killSlowRest: "kill the slow rest",
		giveUp: "give up", finish: "finish", passToAll: "pass to the rest",
	}
	var steps []string
	for now, wakeAt := time.Duration(0), time.Duration(0); now < 100*s; now += 10 * ms {
		if sig, comes := st.signals[now]; comes {
			e.signalled(now, sig)
			wakeAt = now
		}
		if now == cmp.Or(st.keeperIsKilled, never) {
			e.exited(now)
			e.abort(now)
			wakeAt = now
		}
		if now == cmp.Or(st.exits, never) {
			e.exited(now)
			wakeAt = now
		}
		if now == cmp.Or(st.restEnds, never) {
			wakeAt = now
		}
		for now >= wakeAt {
			next := e.advance(now, cmp.Or(st.deadline, never), now < cmp.Or(st.restEnds, never))
			if next.action == wait {
				wakeAt = next.at
				continue
			}
			if st.commandOnly && next.action == passOn && !e.hasExited() {
				e.spare()
			}
			steps = append(steps, fmt.Sprint(now, " ", cmp.Or(names[next.action], next.signal.String())))
			if next.action == finish || next.action == giveUp {
				if e.overdue {
					steps = append(steps, "overdue")
				}
				return strings.Join(steps, ", ")
			}
		}
	}
	return strings.Join(steps, ", ")
}

func TestTheAnnouncedTimeOfSIGKILLHoldsWhenTheDeadlineMoves(t *testing.T) {
	t.Parallel()
	e := newEnding(Permit{Grace: 1 * s, Lease: 4 * s, Deadline: time.Now}, true)
	e.exited(0)
	announced := e.advance(drainTime, 3*s, true)
	if next := e.advance(announced.at, never, true); announced.action != terminateRest || next.action != kill {
		t.Errorf("%+v is followed by %+v", announced, next)
	}
}

func TestASignalInDoubtIsSentOnceAndOnlyIfTheCommandStays(t *testing.T) {
	t.Parallel()
	const due = witnessWait + doubtWait
	for exits, want := range map[string]action{"never": passToAll, "at once": wait, "later": wait} {
		e := newEnding(Permit{Grace: 1 * s, Lease: 30 * s, Deadline: time.Now}, true)
		e.signalled(0, syscall.SIGTERM)
		if exits == "at once" {
			e.exited(0)
		}
		e.doubt(witnessWait, e.advance(witnessWait, never, true).signal)
		early := e.advance(witnessWait, never, true)
		if exits == "later" {
			e.exited(1 * s)
		}
		got, after := e.advance(due, never, true), e.advance(due, never, true)
		if early.action != wait || want == passToAll && early.at != due || got.action != want || after.action != wait {
			t.Errorf("the command exits %s, and the steps are %+v, %+v and %+v", exits, early, got, after)
		}
	}
}

func TestEnding(t *testing.T) {
	t.Parallel()
	type signals = map[time.Duration]syscall.Signal
	term, interrupt := signals{1 * s: syscall.SIGTERM}, signals{1 * s: syscall.SIGINT}
	for name, c := range map[string]struct {
		story
		want string
	}{
		"nothing is left behind": {story{exits: 1 * s, restEnds: 1 * s}, "1s finish"},
		"a tee finishes":         {story{exits: 1 * s, restEnds: 1490 * ms}, "1.49s finish"},
		"a leftover heeds SIGTERM": {
			story{exits: 1 * s, restEnds: 2 * s}, "1.5s terminate the rest, 2s finish"},
		"a leftover ignores SIGTERM": {
			story{exits: 1 * s, restEnds: 7 * s}, "1.5s terminate the rest, 6.5s kill, 7s finish"},
		"a leftover outlives SIGKILL": {
			story{exits: 1 * s}, "1.5s terminate the rest, 6.5s kill, 8.5s give up"},
		"the deadline cuts the time of a leftover, and the exit code stays": {
			story{deadline: 10 * s, exits: 6800 * ms, restEnds: 11 * s}, "7s terminate the rest, 10s kill, 11s finish"},
		"a signal gives a leftover that has had SIGTERM no more time": {
			story{exits: 1 * s, signals: signals{2 * s: syscall.SIGTERM}, restEnds: 7 * s},
			"1.5s terminate the rest, 2.1s terminated, 6.5s kill, 7s finish"},
		"SIGTERM after the exit begins no stop": {
			story{deadline: 12 * s, exits: 1 * s, signals: signals{1200 * ms: syscall.SIGTERM}, restEnds: 7 * s},
			"1.3s terminated, 6.2s kill, 7s finish"},
		"SIGINT after the exit begins no stop": {
			story{exits: 1 * s, signals: signals{1200 * ms: syscall.SIGINT}, restEnds: 7 * s},
			"1.3s interrupt, 1.5s terminate the rest, 6.5s kill, 7s finish"},
		"a second SIGTERM does not shorten a stop": {
			story{signals: signals{1 * s: syscall.SIGTERM, 3 * s: syscall.SIGTERM}, exits: 2 * s, restEnds: 20 * s},
			"1.1s terminated, 3.1s terminated, 20s finish"},

		"a command may take any time after SIGTERM": {story{signals: term}, "1.1s terminated"},
		"two signals in one moment count once": {
			story{signals: signals{1 * s: syscall.SIGTERM, 1010 * ms: syscall.SIGTERM, 2 * s: syscall.SIGTERM}},
			"1.1s terminated, 2.1s terminated"},
		"a worker tidies up behind its script": {
			story{signals: term, exits: 2 * s, restEnds: 20 * s}, "1.1s terminated, 20s finish"},
		"that worker has one lease": {
			story{signals: term, exits: 2 * s, restEnds: 33 * s},
			"1.1s terminated, 32s kill the slow rest, 33s finish"},
		"that worker has no time beyond the deadline": {
			story{deadline: 10 * s, signals: term, exits: 2 * s, restEnds: 11 * s},
			"1.1s terminated, 7s warn, 10s kill, 11s finish, overdue"},
		"the script is seen to exit before the signal to all is": {
			story{signals: term, exits: 990 * ms, restEnds: 20 * s}, "1.1s terminated, 20s finish"},
		"SIGTERM follows SIGINT": {
			story{signals: interrupt, exits: 2 * s, restEnds: 20 * s},
			"1.1s interrupt, 2.5s terminate the rest, 20s finish"},
		"Control-C that ends everything costs no wait": {
			story{signals: interrupt, exits: 1010 * ms, restEnds: 1010 * ms}, "1.01s finish"},

		"a worker tidies up at the end of the lease": {
			story{deadline: 10 * s, exits: 7010 * ms, restEnds: 9 * s}, "7s warn, 9s finish, overdue"},
		"a command outlives SIGKILL": {story{deadline: 10 * s}, "7s warn, 10s kill, 12s give up, overdue"},
		"the keeper is killed":       {story{keeperIsKilled: 1 * s, restEnds: 2 * s}, "1s kill, 2s finish"},

		"those that were spared get SIGTERM once, and have one lease": {
			story{commandOnly: true, signals: interrupt, exits: 5 * s, restEnds: 36 * s},
			"1.1s interrupt, 5.5s pass to the rest, 35s kill the slow rest, 36s finish"},
		"the end of the lease spares nobody, and needs no second signal": {
			story{commandOnly: true, deadline: 10 * s, signals: term, exits: 8 * s, restEnds: 9 * s},
			"1.1s terminated, 7s warn, 9s finish, overdue"},
		"once signals those that were spared before it leaves": {
			story{commandOnly: true, plainOnce: true, signals: term, exits: 5 * s},
			"1.1s terminated, 5.5s pass to the rest, 5.5s finish"},

		"once leaves the rest": {story{plainOnce: true, exits: 1 * s}, "1s finish"},
		"once passes a signal on before it leaves": {
			story{plainOnce: true, signals: term, exits: 1050 * ms}, "1.1s terminated, 1.1s finish"},
	} {
		if got := c.play(); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}
