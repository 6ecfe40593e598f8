//go:build linux

package main

import "time"

// quietRate is the locks a second of a server that has little to do.
const quietRate = 40

// quietSlice is longer than other slices, so that each has the same share of the work that a server does by the clock.
const quietSlice = 500 * time.Millisecond

// quietSystems are the rows of the table of quiet servers.
var quietSystems = []system{oneServer, control, oneValkey, oneEtcd, threeNodes, redlockServers, threeEtcd}

// playQuiet measures what one set of servers costs at a low rate, and with no requests at all.
func (l *lab) playQuiet() {
	var all []*lab
	var participants []participant
	for _, s := range quietSystems {
		servers := l.openBeside(s, setup{})
		if s.name == redlockServers.name {
			servers.dial = servers.dialRedlock
		}
		client := servers.gather(load{clients: 1, keys: 1})
		client.mustMeasure(s.warmUpStep())
		all = append(all, servers)
		participants = append(participants, participant{cell{Name: "paced", N: quietRate}, func() figures {
			return client.measurePaced().of(s.name, "wakeups", "cpu_us")
		}})
	}
	idle := participant{cell{Name: "idle"}, func() figures { return measureIdle(all) }}
	takeTurns(2, append(participants, idle))
}

// measurePaced returns the servers' wake-ups and CPU time for one lock. The pause after the last lock counts too.
func (c *crowd) measurePaced() figures {
	const pause = time.Second / quietRate
	const locks = int(quietSlice / pause)
	cpu, wakeUps := c.servers.cpuMicros(), c.servers.wakeUps()
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for range locks {
		must(c.conns[0].lock(c.keys[0]))
		must(c.conns[0].unlock(c.keys[0]))
		<-tick.C
	}
	return figures{
		"cpu_us":  (c.servers.cpuMicros() - cpu) / float64(locks),
		"wakeups": (c.servers.wakeUps() - wakeUps) / float64(locks),
	}
}

// measureIdle watches all systems during the same second. It returns the CPU time of each in that second, and the
// wake-ups of its busiest node.
func measureIdle(all []*lab) figures {
	type reading struct {
		system       string
		node         processes
		at           time.Time
		cpu, wakeUps float64
	}
	time.Sleep(span(200 * time.Millisecond)) // etcd commits the last locks of the slice before within 100 ms.
	var readings []reading
	for _, servers := range all {
		for _, pid := range servers.pids {
			node := family(pid)
			readings = append(readings, reading{servers.name, node, time.Now(), node.cpuMicros(), node.wakeUps()})
		}
	}
	time.Sleep(time.Second)
	measured := figures{}
	for _, before := range readings {
		seconds := time.Since(before.at).Seconds()
		measured[before.system+"_cpu_us"] += (before.node.cpuMicros() - before.cpu) / seconds
		name := before.system + "_wakeups"
		measured[name] = max(measured[name], (before.node.wakeUps()-before.wakeUps)/seconds)
	}
	return measured
}
