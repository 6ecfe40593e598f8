//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"strconv"
	"time"
)

var goroutines = []int{1, 64, 512}

// framesInFlight is the number of goroutines whose row is also measured with raw frames.
const framesInFlight = 512

// The rivals of Do. Of the figures in each list, the largest counts.
const (
	fasterValkey    = "go-redis,rueidis"
	fasterValkeyTLS = "tls-go-redis,tls-rueidis"
	fastestRedlock  = "redlock-go-redis,redlock-rueidis,redlock-batched"
)

func goScenarios() (names []string) {
	for _, n := range goroutines {
		names = append(names, fmt.Sprint("goroutines ", n))
	}
	return names
}

// playGo measures one set of servers and callers. Each caller is a process of its own, so that none collects the
// garbage of another.
func (l *lab) playGo() {
	c := l.cell()
	ours, cluster := l.openBeside(oneServer, setup{}), l.openBeside(threeNodes, setup{})
	valkey, redlock := l.openBeside(oneValkey, setup{}), l.openBeside(redlockServers, setup{})
	again := l.openBeside(control, setup{})
	var err error
	l.certificates, err = writeCertificates(l.dir)
	must(err)
	valkeyTLS := l.openBeside(oneValkey, setup{})

	var participants []participant
	for _, way := range []struct {
		figure, library string
		servers         *lab
	}{
		{"do", "do", ours},
		{"control", "do", again},
		{"watched", "watched", ours},
		{"acquire", "acquire", ours},
		{"go-redis", "go-redis", valkey},
		{"rueidis", "rueidis", valkey},
		{"do-3", "do", cluster},
		{"redlock-go-redis", "redlock-go-redis", redlock},
		{"redlock-rueidis", "redlock-rueidis", redlock},
		{"redlock-batched", "redlock-batched", redlock},
		{"tls-do", "do", l.openBeside(oneServer, setup{})},
		{"tls-do-3", "do", l.openBeside(threeNodes, setup{})},
		{"tls-go-redis", "go-redis", valkeyTLS},
		{"tls-rueidis", "rueidis", valkeyTLS},
	} {
		program := way.servers.startGoCaller(way.library, c.N)
		program.ask(span(100 * time.Millisecond).String()) // It connects, and its heap grows.
		participants = append(participants, participant{c, func() figures {
			locks, seconds := program.ask(slice.String())
			return figures{way.figure: locks / seconds}
		}})
	}
	if c.N == framesInFlight {
		frames := ours.gather(load{clients: framesInFlight / depth, keys: depth})
		participants = append(participants, participant{c, func() figures {
			return figures{"frames": frames.mustMeasure(slice)["per_s"]}
		}})
	}
	takeTurns(5, participants)
}

// startGoCaller starts this program as serveGoCaller.
func (l *lab) startGoCaller(library string, goroutines int) *caller {
	authority := ""
	if l.certificates != nil {
		authority = l.certificates.ca
	}
	addrs := l.join(",", func(n node) string { return n.client })
	return startCaller(exec.Command("/proc/self/exe", "caller", library, strconv.Itoa(goroutines), addrs, authority))
}
