//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// baseHome is where the Makefile puts the version that this one is judged against.
const baseHome = ".scratch/base"

// A system is a server, a number of nodes, and a way to lock.
type system struct {
	name, title string
	nodes       int
	start       func(*lab) error
	leads       func(node) bool
	dial        func(addr string) (locker, error)
}

var (
	oneServer  = system{"ticketing", "Ticketing", 1, startTicketing, nil, dialTicketing}
	threeNodes = system{"ticketing-3", "Ticketing, 3 nodes", 3, startTicketing, ticketingLeads, dialTicketing}
	control    = system{"ticketing-control", "Ticketing, control", 1, startTicketing, nil, dialTicketing}
	oneEtcd    = system{"etcd", "etcd", 1, startEtcd, nil, dialEtcd}
	oneValkey  = system{"valkey", "Valkey", 1, startValkey, nil, dialValkey}
	threeEtcd  = system{"etcd-3", "etcd, 3 nodes", 3, startEtcd, etcdLeads, dialEtcd}
)

// systems are the rows of the comparison's tables.
var systems = []system{
	oneServer,
	oneValkey,
	{"valkey-queue", "Valkey, queue", 1, startValkey, nil, dialValkeyQueue},
	{"postgres", "PostgreSQL", 1, startPostgres, nil, dialPostgres},
	oneEtcd,
	{"zookeeper", "ZooKeeper", 1, startZooKeeper, nil, dialZooKeeper},
	{"nats", "NATS KV", 1, startNATS, nil, dialNATS},
	threeNodes,
	threeEtcd,
	{"zookeeper-3", "ZooKeeper, 3 nodes", 3, startZooKeeper, zooKeeperLeads, dialZooKeeper},
	{"nats-3", "NATS KV, 3 nodes", 3, startNATS, natsLeads, dialNATS},
}

func (s system) server() string { return firstWord(s.name) }

func firstWord(name string) string { return strings.Split(name, "-")[0] }

// A part is what ONLY chooses. Its figures are stored together, and replace the part's earlier ones.
type part struct {
	command, name string
	servers       string // servers names the servers that the part needs, with spaces between them.
	scenarios     []string
	sets          int // Each scenario is played this often, with new processes.
	play          func(*lab)
	patience      time.Duration // One scenario may take this long.
}

// fewestSets is how many sets of processes an interval needs.
const fewestSets = 6

func parts() []part {
	const usual = 90 * time.Second
	const long = 6 * time.Minute // Many servers take turns, or the first run of a language compiles its program.
	const everyServer = "ticketing valkey postgres etcd zookeeper nats"
	pauses := strings.Fields("expiry killed stopped transferred starved")
	all := []part{
		{"bench", "speed", "ticketing", append(rowNames(speedRows()), "tails"), 1, (*lab).playSpeed, long},
		{"bench", "memory", "ticketing", rowNames(memoryRows()), 1, (*lab).playMemory, long},
		{"bench", "pauses", "ticketing", pauses, 1, (*lab).playPause, long},
		{"bench", "fleet", "ticketing", fleetScenarios(), 1, (*lab).playFleet, long},
		{"bench", "elections", "ticketing", []string{"elections"}, 1, (*lab).playElections, 2 * long},
		{"clients", "clients", "ticketing", clientScenarios(), fewestSets, (*lab).playClient, long},
		{"profile", "profile", "", []string{"profile"}, 1, (*lab).playProfile, long},
		{"compare", "go", "ticketing valkey", goScenarios(), 9, (*lab).playGo, long},
		{"compare", "lead", "ticketing etcd", []string{"lead", delayedLead}, fewestSets + 1, (*lab).playLead, usual},
		{"compare", "holder", "ticketing etcd", []string{"holder"}, 9, (*lab).playHolder, usual},
		{"compare", "leadcost", "ticketing", leadCostScenarios(), 3, (*lab).playLeadCost, long},
		{"compare", "quiet", "ticketing valkey etcd", []string{"quiet"}, fewestSets + 1, (*lab).playQuiet, usual},
		{"compare", "delay", "ticketing valkey etcd", []string{"delay"}, fewestSets + 1, (*lab).playDelay, usual},
		{"compare", "languages", "ticketing valkey", libraryScenarios(), fewestSets, (*lab).playLibrary, long},
		{"compare", "servers", everyServer, []string{"speed"}, 1, (*lab).playServers, 2 * long},
	}
	for _, s := range systems {
		all = append(all, part{"compare", s.name, s.server(), s.scenarios(), 1, s.play, long})
	}
	return all
}

// choose returns the parts of a command that the list names, each with the scenarios that the pattern matches. The
// elections and the cost of a lead are on no page, so they are measured only if the list or the pattern is their name.
func choose(command, list, pattern string) (chosen []part, err error) {
	matcher, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("ROWS: %w", err)
	}
	all := slices.DeleteFunc(parts(), func(p part) bool { return p.command != command })
	if len(all) == 0 {
		return nil, fmt.Errorf("no command is called %q; run make bench, make compare or make profile", command)
	}
	if list == "none" {
		return nil, nil
	}
	var known, scenarios []string
	for _, p := range all {
		known = append(known, p.name)
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if list != "" && !slices.Contains(known, name) {
			return nil, fmt.Errorf("ONLY: no part is called %q; choose from %s", name, strings.Join(known, ", "))
		}
	}
	for _, p := range all {
		named := slices.Contains(names, p.name) || slices.Contains(names, firstWord(p.name))
		isUsual := p.name != "elections" && p.name != "leadcost"
		if named || list == "" && (isUsual || pattern == p.name) {
			scenarios = append(scenarios, p.scenarios...)
			p.scenarios = slices.DeleteFunc(p.scenarios, func(name string) bool { return !matcher.MatchString(name) })
			if len(p.scenarios) > 0 {
				chosen = append(chosen, p)
			}
		}
	}
	if chosen == nil {
		slices.Sort(scenarios)
		scenarios = slices.Compact(scenarios)
		return nil, fmt.Errorf("ROWS matches no scenario; choose from %s", strings.Join(scenarios, ", "))
	}
	return chosen, nil
}

// install fetches the servers of the part, and returns their versions.
func (p part) install() (string, error) {
	var versions []string
	for _, server := range strings.Fields(p.servers) {
		_, version, err := install(server)
		if err != nil {
			return "", err
		}
		versions = append(versions, server+" "+version)
	}
	return strings.Join(versions, ", "), nil
}

// install returns the folder of a server, whose programs are in bin.
func install(server string) (home, version string, err error) {
	switch server {
	case "echo":
		return "", "", nil
	case "ticketing":
		out, err := exec.Command("bin/ticketing", "version").Output()
		fmt.Sscanf(string(out), "ticketing %s", &version)
		return ".", version, err
	}
	cmd := exec.Command("cmd/lab/install", server)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	home = strings.TrimSpace(string(out))
	return home, home[strings.LastIndex(home, "-")+1:], err
}
