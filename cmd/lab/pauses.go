//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	failoverProbe = 5 * time.Millisecond // Requests are this far apart while a leader is killed or stopped.
	transferProbe = time.Millisecond     // Requests are this far apart during a planned transfer.
)

// A strike does something to the cluster leader, and returns the time for which nothing was granted, or little.
type strike func(ctx context.Context, c *lab, monitor *grantMonitor) (time.Duration, error)

func (l *lab) playPause() {
	switch l.scenario {
	case "expiry":
		l.playExpiry()
	case "killed":
		l.playStrikes(10, failoverProbe, killLeader)
	case "stopped":
		l.playStrikes(20, failoverProbe, stopLeader)
	case "transferred":
		l.playStrikes(10, transferProbe, transferLeadership)
	case "starved":
		l.playStrikes(3, failoverProbe, starveLeader)
	}
}

// playStrikes strikes n times. Each kill has a cluster of its own, because how soon the killed node may come back is
// another question. So has each starved leader, because its successor would not give way for 15 minutes.
func (l *lab) playStrikes(n int, probe time.Duration, happen strike) {
	var gaps []float64
	c := l.openBeside(threeNodes, setup{})
	for i := range times(n) {
		if i > 0 && (l.scenario == "killed" || l.scenario == "starved") {
			c.close()
			c = l.openBeside(threeNodes, setup{})
		}
		gaps = append(gaps, millis(c.strikeOnce(probe, happen)))
	}
	emit(cell{}, figures{"median_ms": median(gaps), "worst_ms": slices.Max(gaps), "times": float64(len(gaps))}, nil)
}

func (l *lab) strikeOnce(probe time.Duration, happen strike) time.Duration {
	l.settle()
	broker, err := newBroker(l)
	must(err)
	defer broker.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	monitor := startGrantMonitor(ctx, broker, probe)
	defer monitor.end()
	const calm = 500 * time.Millisecond // The cluster serves for this long before the strike.
	_, err = monitor.firstAfter(ctx, time.Now().Add(calm))
	must(err)
	gap, err := happen(ctx, l, monitor)
	must(err)
	return gap
}

func killLeader(ctx context.Context, c *lab, monitor *grantMonitor) (time.Duration, error) {
	begin := time.Now()
	c.kill(c.leader)
	next, err := monitor.firstAfter(ctx, time.Now())
	return next.Sub(begin), err
}

// stopLeader leaves the connections of the cluster leader open, as a power failure does.
func stopLeader(ctx context.Context, c *lab, monitor *grantMonitor) (time.Duration, error) {
	begin := time.Now()
	must(syscall.Kill(c.pids[c.leader], syscall.SIGSTOP))
	defer syscall.Kill(c.pids[c.leader], syscall.SIGCONT)
	// The leader goes on until the signal has arrived.
	next, err := monitor.firstAfter(ctx, begin.Add(20*time.Millisecond))
	return next.Sub(begin), err
}

func transferLeadership(ctx context.Context, c *lab, monitor *grantMonitor) (time.Duration, error) {
	begin, leader := time.Now(), c.leader
	cmd := c.command("ticketing", "cluster", "transfer")
	cmd.Env = c.environ
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("cluster transfer: %w: %s", err, out)
	}
	if c.settle(); c.leader == leader {
		return 0, errors.New("the cluster leader did not hand over")
	}
	end, err := monitor.firstAfter(ctx, time.Now())
	return monitor.longestGap(begin, end), err
}

// starveLeader lets the cluster leader run for a tenth of the time, and waits until it has handed over.
func starveLeader(ctx context.Context, c *lab, _ *grantMonitor) (time.Duration, error) {
	time.Sleep(21 * time.Second) // A younger leader is not judged.
	follower := c.members[(c.leader+1)%len(c.members)]
	begin, term := time.Now(), follower.status().Term
	var stalling sync.WaitGroup
	defer stalling.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	stalling.Go(func() { stall(ctx, 90*time.Millisecond, 10*time.Millisecond, c.pids[c.leader]) })
	for s := follower.status(); s.Term == term || !s.Ready; s = follower.status() {
		if ctx.Err() != nil {
			return 0, errors.New("the cluster leader did not hand over")
		}
		time.Sleep(50 * time.Millisecond)
	}
	return time.Since(begin), nil
}

// playExpiry measures whether a server keeps answering while a million leases expire.
func (l *lab) playExpiry() {
	lease := 10 * time.Second
	if *smoke {
		lease = 2 * time.Second
	}
	server := l.openBeside(oneServer, setup{})
	begin := time.Now()
	server.fill(lease)
	acquiring := time.Since(begin)
	if acquiring > lease/2 {
		must(fmt.Errorf("acquiring took %v, so the first leases (%v) end too early to measure all", acquiring, lease))
	}
	held := server.members[0].status().Keys
	time.Sleep(lease - acquiring - 100*time.Millisecond)
	longest := server.longestRequest(begin.Add(lease + acquiring + time.Second))
	if left := server.members[0].status().Keys; held == 0 || left > 0 {
		must(fmt.Errorf("%d keys were held, and %d are still held a second after the end of their leases", held, left))
	}
	emit(cell{}, figures{"longest_ms": millis(longest), "acquiring_ms": millis(acquiring)}, nil)
}

// longestRequest acquires and releases a key every millisecond until then.
func (l *lab) longestRequest(until time.Time) (longest time.Duration) {
	c, err := l.dial(l.addr())
	must(err)
	defer c.Close()
	for keys := newKeys(1); time.Now().Before(until); time.Sleep(time.Millisecond) {
		for _, request := range []func([]string) error{c.lock, c.unlock} {
			begin := time.Now()
			must(request(keys))
			longest = max(longest, time.Since(begin))
		}
	}
	return longest
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }
