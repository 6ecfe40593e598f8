//go:build linux

package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"time"
)

// slice is how long a participant runs before the next one has its turn. The speed of the machine changes in phases
// that mostly last longer than a round of such slices.
const slice = 40 * time.Millisecond

// A participant is one of the things that a table compares. Its processes are running and warm.
type participant struct {
	cell    cell
	measure func() figures // measure runs one slice, and returns the same names each time.
}

// takeTurns measures one set of processes, and hands all its slices to the parent. A set that fails hands over none.
func takeTurns(rounds int, participants []participant) {
	rounds = times(int(math.Ceil(float64(rounds) * *scale)))
	for _, c := range playRounds(rounds, participants).Cells {
		send(c)
	}
}

// playRounds gives each participant one slice in each round, in a new random order. So the runs of all figures that
// have the same index are from the same round.
func playRounds(rounds int, participants []participant) (r result) {
	for range rounds {
		for _, i := range rand.Perm(len(participants)) {
			c := participants[i].cell
			c.Rounds, c.Figures = rounds, participants[i].measure().asRuns()
			r.add(c)
		}
	}
	return r
}

// A just-in-time compiler has settled if it is busy for less than this share of the time.
const settledShare = 0.1

// warmUp repeats a step of load until the compilers of the processes have settled in two steps in a row. For programs
// without a compiler, it is two steps.
func warmUp(pids []int, step func()) {
	const patience = 3 * time.Minute
	begin := time.Now()
	for settled := 0; settled < times(2); {
		began, before := time.Now(), compilerSeconds(pids)
		step()
		share := 0.0
		for i, after := range compilerSeconds(pids) {
			busy := math.Abs(after - before[i]) // The sum falls when a thread ends.
			share = max(share, busy/time.Since(began).Seconds())
		}
		switch {
		case share < settledShare || *smoke:
			settled++
		case time.Since(begin) > patience:
			must(fmt.Errorf("a just-in-time compiler is still busy after %v: is the machine quiet?", patience))
		default:
			settled = 0
		}
	}
}

// compilerThread matches the names of the threads that compile in Java and in .NET.
var compilerThread = regexp.MustCompile(`^(C[12] Compiler|\.NET Tiered)`)

// compilerSeconds returns for how long these threads of each process have run or waited for a processor. The waiting
// counts because many callers can keep a compiler from its work.
func compilerSeconds(pids []int) []float64 {
	seconds := make([]float64, len(pids))
	for i, pid := range pids {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
		for _, thread := range threads {
			if compilerThread.MatchString(readFile(thread + "/comm")) {
				var running, waiting float64
				fmt.Sscan(readFile(thread+"/schedstat"), &running, &waiting)
				seconds[i] += (running + waiting) / 1e9
			}
		}
	}
	return seconds
}
