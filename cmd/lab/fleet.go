//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"ticketing.internal/cmd/internal/bench"
	"ticketing.internal/cmd/internal/test/rig"
)

const (
	clientsInProcess = 2500             // Each has a connection to every node, and open files are limited.
	clientsApart     = 10               // The first process has only so many, so they hardly wait for each other.
	fleetLease       = 15 * time.Second // fleet/main.go has the same lease.
)

// fleetScenarios are "NAME CLIENTS". The scenario "older" is "killed" with the clients of the base, and in
// "dead" the killed node stays down until all clients are served.
func fleetScenarios() []string {
	return []string{
		"killed 100", "killed 1000", "killed 10000", "dead 10000", "older 10000", "restarted 4000", "idle 19000",
	}
}

// A fleet is separate Go clients of one cluster, in several processes.
type fleet struct {
	cluster        *lab
	processes      []*caller
	clients, leads int
}

// A fleetReport is what fleet/main.go answers, or the sum of such answers.
type fleetReport struct {
	Connections      int
	Leads, LostLeads int // Leads counts the leads that have begun, and LostLeads those that have ended.
	FailedReleases   int
	Served           []time.Time // Served is in the order of the processes.
}

func (l *lab) playFleet() {
	c := l.cell()
	n := c.N
	if *smoke {
		n /= 100
	}
	cluster := l.openBeside(threeNodes, setup{pinged: c.Name != "idle"})
	switch c.Name {
	case "killed", "dead":
		emit(c, cluster.startFleet(".", n, 0).worstFailover(c.Name == "dead"), nil)
	case "older":
		emit(c, cluster.startFleet(baseHome, n, 0).worstFailover(false), nil)
	case "restarted":
		emit(c, cluster.startFleet(".", n, 10).rollingRestart(), nil)
	case "idle":
		emit(c, cluster.idleFailover(n), nil)
	}
}

// idleFailover returns the memory of a follower that has n idle connections while the cluster leader is killed. These
// are bare connections, because the pings of so many Go clients would keep a processor busy.
func (l *lab) idleFailover(n int) figures {
	follower := (l.leader + 1) % l.nodes
	for range n {
		conn, err := l.dial(l.members[follower].client)
		if !errors.Is(err, bench.ErrUnreachable) { // That is how the handshake with a follower ends.
			must(err)
		}
		defer conn.Close()
	}
	l.kill(l.leader)
	time.Sleep(span(5 * time.Second)) // The follower tells each connection who leads.
	must(l.launchMember(l.leader))
	l.settle()
	used := l.memoryOf(follower)
	metrics := fetch("http://" + l.members[follower].extra + "/metrics")
	if open := behind(metrics, `ticketing_connections{protocol="v1"}`); open < float64(n) {
		must(fmt.Errorf("only %g of %d connections are still open", open, n))
	}
	return used
}

// startFleet builds fleet/main.go with the Go client of a tree, and starts so many clients.
func (l *lab) startFleet(tree string, clients, leadPercent int) *fleet {
	source, err := filepath.Abs("cmd/lab/fleet/main.go")
	must(err)
	program, err := filepath.Abs(filepath.Join(tree, ".scratch/fleet"))
	must(err)
	output(exec.Command("go", "build", "-C", tree, "-o", program, source), nil)
	addrs := l.join(",", func(n node) string { return n.client })
	f := &fleet{cluster: l, clients: clients}
	room := clientsApart
	for left := clients; left > 0; {
		n := min(left, room)
		left -= n
		room = clientsInProcess
		leads := n * leadPercent / 100
		cmd := exec.Command(program, fmt.Sprint("-clients=", n), fmt.Sprint("-leads=", leads))
		cmd.Env = rig.CompilerEnviron("TICKETING_ADDRS=" + addrs)
		f.processes = append(f.processes, startCaller(cmd))
		f.leads += leads
		f.ask("") // It answers when its clients have connected.
	}
	return f
}

// worstFailover returns the worst figures of six failovers. In three of them, all clients ask for a lock at the moment
// of the kill. In the others they stay idle, which is the more likely case to cause further elections.
// The killed node starts again at once, as under a supervisor, unless it stays down while clients wait.
func (f *fleet) worstFailover(staysDown bool) figures {
	c, worst := f.cluster, figures{}
	for _, asking := range slices.Repeat([]bool{false, true}, times(3)) {
		term := f.settle()
		killed := c.leader
		cpuBefore := c.cpuMicrosByPid()
		begin := time.Now()
		must(syscall.Kill(c.pids[killed], syscall.SIGKILL))
		if asking {
			f.put("lock") // A process with thousands of connections can take most of a second to end.
		}
		c.kill(killed)
		if !staysDown {
			must(c.launchMember(killed))
		}
		if asking {
			measured := f.collect().servedAfter(begin)
			cpuAfter := c.cpuMicrosByPid()
			must(c.await(c.findLeader))
			leader := c.pids[c.leader]
			measured["leader_cpu_s"] = (cpuAfter[leader] - cpuBefore[leader]) / 1e6
			worst.widen(measured)
		}
		if staysDown {
			must(c.launchMember(killed))
		}
		worst["elections"] = max(worst["elections"], f.electionsSince(term, 2*time.Second))
	}
	for range times(3) { // The control has no failover.
		begin := time.Now()
		worst.widen(figures{"control_s": f.ask("lock").servedAfter(begin)["all_s"]})
	}
	worst["failed_releases"] = float64(f.ask("").FailedReleases)
	return worst
}

// widen keeps the highest value of each figure under its name, and the lowest as best_NAME.
func (f figures) widen(measured figures) {
	for figure, value := range measured {
		f[figure] = max(f[figure], value)
		if best, known := f["best_"+figure]; !known || value < best {
			f["best_"+figure] = value
		}
	}
}

// servedAfter returns how long after begin the clients got their locks.
func (r fleetReport) servedAfter(begin time.Time) figures {
	var seconds []float64
	for _, served := range r.Served {
		seconds = append(seconds, served.Sub(begin).Seconds())
	}
	apart := slices.Max(seconds[:min(clientsApart, len(seconds))])
	slices.Sort(seconds)
	return figures{"apart_s": apart, "p99_s": seconds[(len(seconds)*99-1)/100], "all_s": slices.Max(seconds)}
}

// rollingRestart restarts each node once, as soon as all are ready. It takes the cluster leader whenever it can,
// because that order causes the most elections.
func (f *fleet) rollingRestart() figures {
	c, term := f.cluster, f.settle()
	for left := []int{0, 1, 2}; len(left) > 0; {
		next := max(0, slices.Index(left, c.leader))
		member := left[next]
		left = slices.Delete(left, next, next+1)
		must(syscall.Kill(c.pids[member], syscall.SIGTERM))
		_, err := syscall.Wait4(c.pids[member], nil, 0, nil)
		must(err)
		must(c.launchMember(member))
		c.settle()
	}
	elections := f.electionsSince(term, fleetLease) // A lead that is no longer extended ends within its lease.
	return figures{"elections": elections, "leads": float64(f.leads), "lost_leads": float64(f.ask("").LostLeads)}
}

// electionsSince waits for at least d, and until all is calm. It returns by how much the term has risen.
func (f *fleet) electionsSince(term uint64, d time.Duration) float64 {
	time.Sleep(span(d))
	return float64(f.settle() - term)
}

// settle waits until every client is connected to every node, all leads have begun, and the nodes are ready. It returns
// the term.
func (f *fleet) settle() uint64 {
	must(f.cluster.await(func() error {
		if r := f.ask(""); r.Connections < f.clients*f.cluster.nodes || r.Leads < f.leads {
			return fmt.Errorf("%d clients have only %d connections and %d leads", f.clients, r.Connections, r.Leads)
		}
		return nil
	}))
	return f.cluster.settle()
}

// ask puts a question to all processes at once, and adds up their answers.
func (f *fleet) ask(question string) fleetReport {
	f.put(question)
	return f.collect()
}

func (f *fleet) put(question string) {
	for _, p := range f.processes {
		_, err := fmt.Fprintln(p.questions, question)
		must(err)
	}
}

func (f *fleet) collect() (sum fleetReport) {
	for _, p := range f.processes {
		var r fleetReport
		line, err := p.answers.ReadBytes('\n')
		if err != nil {
			must(fmt.Errorf("a process of the fleet has ended: %w", err))
		}
		must(json.Unmarshal(line, &r))
		sum.Connections += r.Connections
		sum.Leads += r.Leads
		sum.LostLeads += r.LostLeads
		sum.FailedReleases += r.FailedReleases
		sum.Served = append(sum.Served, r.Served...)
	}
	return sum
}
