//go:build linux

package main

import (
	"context"
	"time"
)

// candidates are the clients that want to lead one name.
const candidates = 32

// delayedLead is the scenario in which every link has a delay.
const delayedLead = "lead-delayed"

// playLead measures one set of clusters. A round of all candidates takes etcd 100 ms or more, so their slices are long.
func (l *lab) playLead() {
	l.delayed = l.scenario == delayedLead
	ours := l.openBeside(threeNodes, setup{})
	again := l.openBeside(threeNodes, setup{})
	ours.dial, again.dial = ours.dialLead, again.dialLead
	clusters := map[string]*lab{"ticketing": ours, "control": again, "etcd": l.openBeside(threeEtcd, setup{})}
	var participants []participant
	for name, cluster := range clusters {
		takePart := func(ld load, d time.Duration, wanted ...string) {
			clients := cluster.gather(ld)
			clients.mustMeasure(span(100 * time.Millisecond)) // This warms up the clients and the servers.
			row := cell{Name: ld.name}
			if l.delayed {
				row.Name += "-delayed"
			}
			participants = append(participants, participant{row, func() figures {
				if !l.delayed {
					return clients.mustMeasure(d).of(name, wanted...)
				}
				measured, err := cluster.measureDelayed(clients, d, 2)
				must(err)
				return measured.of(name, wanted...)
			}})
		}
		takePart(load{name: "free", clients: 1, keys: 1}, 100*time.Millisecond, "per_s")
		if !l.delayed {
			takePart(load{name: "contended", clients: candidates}, 500*time.Millisecond, "handed_per_s", "max_ms")
		}
		working := load{name: "working", clients: candidates, work: 5 * time.Millisecond}
		takePart(working, 500*time.Millisecond, "handed_per_s", "max_ms")
	}
	takeTurns(2, participants)
}

// dialLead returns our Go client as a locker whose locks are leads.
func (l *lab) dialLead(string) (locker, error) {
	broker, err := newBroker(l)
	acquire := func(name string) (func() error, error) {
		leadership, err := broker.TakeLead(context.Background(), name, goWait, lease)
		if err != nil {
			return nil, err
		}
		release := func() error { return leadership.Release(context.Background()) }
		return release, watch(leadership.Context())
	}
	return &multiplexed{acquire: acquire, hangUp: func() { broker.Close() }}, err
}
