//go:build linux && clusters

package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

const exitLeadLost = 70

// mixedFleet runs the commands of the last release and of this build against one cluster.
type mixedFleet struct {
	*rig.Cluster
	old, present string
}

// Commands of both versions contend for rounds while the servers are upgraded, and then for rounds and for one lead
// through failovers. After that a node goes back.
func TestCommandsOfBothVersionsContend(t *testing.T) {
	old := os.Getenv("OLD_BINARY")
	if old == "" {
		t.Skip("needs an earlier release in OLD_BINARY: .ci/older runs it")
	}
	f := &mixedFleet{rig.NewClusterOf(t, old, 3), old, rig.Binary(t)}
	f.Env = append(f.Env, "TICKETING_ADMIN_TOKEN="+adminSecret)
	f.StartAll()

	leader := f.Leader()
	for _, n := range append(f.Others(leader), leader) { // The manual upgrades the cluster leader last.
		f.expectOneRun(f.startRound(fmt.Sprint("before-seat-", n.Seat), "true"))
		f.restartWith(n, f.present)
		f.AwaitReady(f.Nodes...)
	}

	for failover, first := range []string{f.old, f.present} {
		f.contendThroughAFailover(fmt.Sprint("failover-", failover), first)
	}
	f.expectOlderLeadIsReleasedByForce()

	back := f.Others(f.Leader())[0]
	f.restartWith(back, f.old)
	f.AwaitReady(f.Nodes...)
}

func (f *mixedFleet) start(binary string, args ...string) *rig.Running {
	return rig.StartCommand(f.T, rig.CommandOf(f.T, binary, f.ClientEnv(), args...))
}

func (f *mixedFleet) restartWith(n *rig.Node, binary string) {
	n.Process.Signal(syscall.SIGTERM)
	n.Process.Await()
	n.Binary = binary
	f.Start(n)
}

// startOnce starts a job whose round lasts for a century. The job prints "ran" before it runs the script.
func (f *mixedFleet) startOnce(binary, job, script string) *rig.Running {
	return f.start(binary, "once", "--round", "876000h", "--no-overlap", job, "--", "sh", "-c", "echo ran; "+script)
}

// startRound starts a job on two machines of each version.
func (f *mixedFleet) startRound(job, script string) (machines []*rig.Running) {
	for _, binary := range []string{f.present, f.old, f.present, f.old} {
		machines = append(machines, f.startOnce(binary, job, script))
	}
	return machines
}

// expectOneRun checks that one machine runs the job, and that all exit with 0.
func (f *mixedFleet) expectOneRun(machines []*rig.Running) {
	f.T.Helper()
	var said string
	for _, m := range machines {
		got := m.Await()
		said += got.Stdout
		if got.Code != 0 {
			f.T.Errorf("%s exits with %d: %s", m.Args, got.Code, got.Stderr)
		}
	}
	if said != "ran\n" {
		f.T.Errorf("the machines of %s print %q, want one run", machines[0].Args, said)
	}
}

// contendThroughAFailover kills the cluster leader while the binary first leads and runs a job, and both versions wait
// for that lead. Other machines start that job and a new one during the election.
func (f *mixedFleet) contendThroughAFailover(job, first string) {
	dir := f.T.TempDir()
	turns, resume := filepath.Join(dir, "turns"), filepath.Join(dir, "resume")
	pause := fmt.Sprintf("until [ -e %s ]; do sleep 0.1; done", resume)
	turn := fmt.Sprintf(`exec 8>>%s; flock -n 8 || echo overlap >&8; echo $TICKETING_LOCK_TOKEN >&8; echo began; %s`,
		turns, pause)
	lead := []string{"lead", "--wait", "forever", "n", "--", "sh", "-c", turn + "; sleep 0.05"}
	leader := f.start(first, lead...)
	leader.Line()
	running := f.startOnce(first, job, pause)
	running.Line()

	const turnsEach = 3
	standbys := []string{f.old, f.present, f.old, f.present}
	var loops sync.WaitGroup
	defer loops.Wait()
	for _, binary := range standbys {
		loops.Go(func() {
			for range turnsEach {
				if got := rig.RunCommand(f.T, rig.CommandOf(f.T, binary, f.ClientEnv(), lead...)); got.Code != 0 {
					f.T.Errorf("the lead of %s exits with %d: %s", binary, got.Code, got.Stderr)
				}
			}
		})
	}
	var killed *rig.Node
	rig.Eventually(f.T, "the standbys of the leader's version to queue", func() bool {
		killed = f.Leader()
		view, _ := f.View(killed)
		return view.Waiters >= 2
	})
	f.Kill(killed)
	late, fresh := f.startRound(job, "true"), f.startRound(job+"-next", "true")
	f.expectOneRun(fresh)
	for _, m := range late {
		if got := m.Await(); got.Code != 0 || got.Stdout != "" {
			f.T.Errorf("a late machine does not skip the round: %+v", got)
		}
	}
	if err := os.WriteFile(resume, nil, 0o600); err != nil {
		f.T.Fatal(err)
	}
	running.Await().Expect(f.T, 0)
	leader.Await().Expect(f.T, 0)
	loops.Wait()

	text, err := os.ReadFile(turns)
	tokens := strings.Fields(string(text)) // They all have the same number of digits.
	grow := slices.IsSorted(tokens) && len(slices.Compact(slices.Clone(tokens))) == len(tokens)
	if err != nil || !grow || len(tokens) != 1+turnsEach*len(standbys) {
		f.T.Errorf("want one leader at a time, with tokens that grow, and got %q: %v", tokens, err)
	}
	f.Start(killed)
	f.AwaitReady(f.Nodes...)
}

func (f *mixedFleet) expectOlderLeadIsReleasedByForce() {
	leader := f.start(f.old, "lead", "--lease", "15s", "stuck", "--", "sh", "-c", "echo began; exec sleep 1000")
	leader.Line()
	operator := append(f.ClientEnv(), "TICKETING_ADMIN_TOKEN="+adminSecret, "TICKETING_ADMIN_ADDRS="+f.Leader().Admin)
	rig.Run(f.T, operator, "release", "--force", "stuck").Said(f.T, "release", 0, `released "stuck"`)
	leader.Await().Expect(f.T, exitLeadLost)
}
