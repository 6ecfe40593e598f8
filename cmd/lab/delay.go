//go:build linux

package main

import (
	"context"
	"fmt"
	"time"
)

// roundTrip is the delay of each link in the rows with delay: between a client and a node, and between two nodes.
const roundTrip = 2 * time.Millisecond

// contenders are the clients that want one key.
const contenders = 8

// playDelay measures one set of the echo and all systems, each behind a relay of its own. A lock takes about 10 ms
// here, and a round of the contenders up to 100 ms, so the slices are longer than elsewhere.
func (l *lab) playDelay() {
	l.delayed = true
	ours, valkey := l.openBeside(threeNodes, setup{}), l.openBeside(redlockServers, setup{})
	ours.dial, valkey.dial = ours.dialBroker, valkey.dialRedlock
	var participants []participant
	for _, row := range []struct {
		name       string
		servers    *lab
		roundTrips int // An acquire needs at least this many.
	}{
		{"limit", l.openBeside(echoServer, setup{}), 2},
		{"ticketing", ours, 2},
		{"redlock", valkey, 1},
		{"etcd", l.openBeside(threeEtcd, setup{}), 2},
	} {
		takePart := func(name string, ld load, d time.Duration, wanted ...string) {
			clients := row.servers.gather(ld)
			participants = append(participants, participant{cell{Name: "delayed"}, func() figures {
				measured, err := row.servers.measureDelayed(clients, d, row.roundTrips)
				if err != nil {
					must(fmt.Errorf("%s: %w", name, err))
				}
				return measured.of(name, wanted...)
			}})
		}
		takePart(row.name, load{clients: 1, keys: 1}, 100*time.Millisecond, "p50_ms", "per_s")
		if row.servers.name != echoServer.name {
			takePart(row.name+"-waiters", load{clients: contenders}, 500*time.Millisecond,
				"per_s", "handed_per_s", "max_ms")
		}
	}
	takeTurns(2, participants)
}

// measureDelayed is measure, with two checks that all traffic was delayed.
func (l *lab) measureDelayed(clients *crowd, d time.Duration, roundTrips int) (figures, error) {
	measured, err := clients.measure(d)
	if err != nil {
		return nil, err
	}
	if least := float64(roundTrips) * roundTrip.Seconds() * 1000; measured["min_ms"] < least {
		return nil, fmt.Errorf("an acquire took %g ms, although the delay alone is %g ms", measured["min_ms"], least)
	}
	return measured, checkNoBypass(l.relayedAddrs())
}

// dialBroker returns our Go client, which finds the cluster leader by itself.
func (l *lab) dialBroker(string) (locker, error) {
	broker, err := newBroker(l)
	ctx, cancel := context.WithCancel(context.Background())
	acquire := func(key string) (func() error, error) {
		ticket, err := broker.Acquire(ctx, key, goWait, lease)
		return func() error { return ticket.Release(ctx) }, err
	}
	hangUp := func() {
		cancel()
		broker.Close()
	}
	return &multiplexed{acquire: acquire, hangUp: hangUp}, err
}
