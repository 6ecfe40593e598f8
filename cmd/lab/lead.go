//go:build linux

package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"ticketing.internal/client"
)

// leadCallers are the clients that want to lead one name.
const leadCallers = 32

// delayedLead is the scenario in which every link has a delay.
const delayedLead = "lead-delayed"

// playLead measures one set of clusters. A round of all callers takes etcd 100 ms or more, so their slices are long.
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
			takePart(load{name: "contended", clients: leadCallers}, 500*time.Millisecond, "handed_per_s", "max_ms")
		}
		working := load{name: "working", clients: leadCallers, work: 5 * time.Millisecond}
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

// goOnOneKey is the scenario in which all goroutines want the same key.
const goOnOneKey = "go-one-key"

// goInNewGoroutines is the scenario in which each call has a new goroutine, whose stack may have to grow.
const goInNewGoroutines = "go-new"

func goLeadScenarios() []string {
	return []string{"go 1", "go 64", goOnOneKey + " 64", goInNewGoroutines + " 1", goInNewGoroutines + " 64"}
}

func leadCostScenarios() []string { return slices.Concat(goLeadScenarios(), libraryScenarios()) }

// playLeadCost measures one set of a client that takes leads, beside the same client that takes locks.
func (l *lab) playLeadCost() {
	c := l.cell()
	if strings.HasPrefix(c.Name, "go") {
		l.playGoLeadCost(c)
		return
	}
	lib := libraryCalled(c.Name)
	environ := l.openForClients(places{})
	lib.compare(c, map[string]*caller{
		"lock": lib.start(".", "ticketing", c.N, environ),
		"lead": lib.start(".", "ticketing", c.N, append(environ, "BENCH_LEAD=1")),
	})
}

// playGoLeadCost measures Do, Lead and Mutex, on a single server and on three nodes.
func (l *lab) playGoLeadCost(c cell) {
	var participants []participant
	for suffix, s := range map[string]system{"": oneServer, "-3": threeNodes} {
		servers := l.openBeside(s, setup{})
		for _, way := range []string{"lock", "lead", "mutex"} {
			participants = append(participants, servers.goParticipant(c, way+suffix, c.Name+"-"+way))
		}
	}
	takeTurns(5, participants)
}

// leadCostLibraries are named after their scenario and their way. The work does nothing.
func leadCostLibraries() map[string]goLibrary {
	all := map[string]goLibrary{}
	for scenario, nameOf := range map[string]func(key string) string{
		"go":       func(key string) string { return key },
		goOnOneKey: func(string) string { return "shared" },
	} {
		all[scenario+"-lock"] = withBroker(func(ctx context.Context, b *client.Broker, key string) error {
			return b.Do(ctx, nameOf(key), goWait, lease, func(context.Context, *client.Ticket) error { return nil })
		})
		all[scenario+"-lead"] = withBroker(func(ctx context.Context, b *client.Broker, key string) error {
			work := func(context.Context, *client.Leadership) error { return nil }
			return b.Lead(ctx, nameOf(key), goWait, lease, work)
		})
		var mutexes sync.Map // Each goroutine has a Mutex of its own, so that all of them wait on the server.
		all[scenario+"-mutex"] = withBroker(func(ctx context.Context, b *client.Broker, key string) error {
			stored, exists := mutexes.Load(key)
			if !exists {
				stored = b.NewMutex(nameOf(key), lease, func(error) {}) // Unlock reports a loss.
				mutexes.Store(key, stored)
			}
			mutex := stored.(*client.Mutex)
			if err := mutex.Lock(ctx); err != nil {
				return err
			}
			return mutex.Unlock(ctx)
		})
	}
	for _, way := range []string{"lock", "lead", "mutex"} {
		all[goInNewGoroutines+"-"+way] = inNewGoroutines(all["go-"+way])
	}
	return all
}

func inNewGoroutines(library goLibrary) goLibrary {
	return func(l *lab) (sharedClient, error) {
		c, err := library(l)
		cycle := func(ctx context.Context, key string) error {
			done := make(chan error)
			go func() { done <- c.cycle(ctx, key) }()
			return <-done
		}
		return sharedClient{cycle, c.close}, err
	}
}

func withBroker(cycle func(ctx context.Context, broker *client.Broker, key string) error) goLibrary {
	return func(l *lab) (sharedClient, error) {
		broker, err := newBroker(l)
		bound := func(ctx context.Context, key string) error { return cycle(ctx, broker, key) }
		return sharedClient{bound, func() { broker.Close() }}, err
	}
}
