//go:build linux

package main

import (
	"slices"
	"time"
)

// serverSystems are the rows of the tables of servers under load.
func serverSystems() []system { return slices.Insert(slices.Clone(systems), 1, control) }

var serverLoads = []load{
	{name: "clients", clients: 1, keys: 1},
	{name: "clients", clients: 64, keys: 1},
	{name: "pipelined", clients: 4, keys: depth},
}

// playServers measures all servers with clients that do not wait for each other. ZooKeeper serves in every set,
// because its compiler needs longer to settle than all the sets take.
func (l *lab) playServers() {
	var lasting []participant
	for _, s := range serverSystems() {
		if s.server() == "zookeeper" {
			participants, _ := l.openWarm(s)
			lasting = append(lasting, participants...)
		}
	}
	for range times(fewestSets) {
		all := slices.Clone(lasting)
		var closers []func()
		for _, s := range serverSystems() {
			if s.server() != "zookeeper" {
				participants, closer := l.openWarm(s)
				all, closers = append(all, participants...), append(closers, closer)
			}
		}
		takeTurns(3, all)
		for _, closer := range closers {
			closer()
		}
	}
}

// openWarm starts the servers of a system, and warms them up with the loads that are then measured.
func (l *lab) openWarm(s system) (participants []participant, closer func()) {
	servers := l.openBeside(s, setup{})
	var crowds []*crowd
	for _, ld := range serverLoads {
		clients := servers.gather(ld)
		crowds = append(crowds, clients)
		participants = append(participants, participant{cell{Name: ld.name, N: ld.clients}, func() figures {
			return clients.mustMeasure(slice).of(s.name, "per_s", "cpu_us")
		}})
	}
	warmUp(servers.pids, func() {
		for _, clients := range crowds {
			clients.mustMeasure(s.warmUpStep() / time.Duration(len(crowds)))
		}
	})
	return participants, func() {
		for _, clients := range crowds {
			clients.close()
		}
		servers.close()
	}
}

// warmUpStep is long for Java, whose compiler works in bursts.
func (s system) warmUpStep() time.Duration {
	if s.server() == "zookeeper" {
		return span(1500 * time.Millisecond)
	}
	return span(100 * time.Millisecond)
}
