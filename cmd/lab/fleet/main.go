// Command fleet is a process with many Go clients, each with its own connections. The lab also builds this file with
// the client of an earlier release, so it imports nothing else of ours.
//
// It answers each line that it reads with a report in JSON. At the line "lock", every client first takes and releases
// a lock, all at once. An error that the report does not count ends the process.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ticketing.internal/client"
)

const wait, lease = 30 * time.Second, 15 * time.Second

type fleet struct {
	brokers                                       []*client.Broker
	connections, leads, lostLeads, failedReleases atomic.Int64
}

func main() {
	clients := flag.Int("clients", 1, "the number of clients")
	leads := flag.Int("leads", 0, "so many of them hold a lead each")
	flag.Parse()
	var f fleet
	f.connect(*clients)
	for i := range *leads {
		go f.lead(i)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		report := map[string]any{}
		if lines.Text() == "lock" {
			report["Served"] = f.lockAll()
		}
		report["Connections"] = f.connections.Load()
		report["Leads"] = f.leads.Load()
		report["LostLeads"] = f.lostLeads.Load()
		report["FailedReleases"] = f.failedReleases.Load()
		must(json.NewEncoder(os.Stdout).Encode(report))
	}
}

// connect starts one client after the other.
func (f *fleet) connect(clients int) {
	config, err := client.FromEnv()
	must(err)
	config.Hooks.Connect = func(string, time.Duration) { f.connections.Add(1) }
	config.Hooks.Disconnect = func(string, error) { f.connections.Add(-1) }
	for range clients {
		broker, err := client.New(config)
		must(err)
		must(broker.WaitReady(context.Background()))
		f.brokers = append(f.brokers, broker)
	}
}

// lead holds a lead until it is lost.
func (f *fleet) lead(i int) {
	work := func(ctx context.Context, _ *client.Leadership) error {
		f.leads.Add(1)
		<-ctx.Done()
		f.lostLeads.Add(1)
		return nil
	}
	if err := f.brokers[i].Lead(context.Background(), key(i), wait, lease, work); !errors.Is(err, client.ErrLeadLost) {
		must(err)
	}
}

// lockAll returns when each client got its lock.
func (f *fleet) lockAll() []time.Time {
	served := make([]time.Time, len(f.brokers))
	var group sync.WaitGroup
	for i, broker := range f.brokers {
		group.Go(func() {
			ticket, err := broker.Lock(context.Background(), key(i), wait, lease)
			must(err)
			served[i] = time.Now()
			if err := ticket.Release(context.Background()); err != nil {
				f.failedReleases.Add(1)
			}
		})
	}
	group.Wait()
	return served
}

func key(i int) string { return fmt.Sprint(os.Getpid(), "-", i) }

func must(err error) {
	if err != nil {
		log.Fatal("a client of the fleet: ", err)
	}
}
