//go:build linux

package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"
)

var errTwoHolders = errors.New("two clients held one key at once")

func (s system) scenarios() []string {
	names := []string{"waiters", "idle", "held", "failover"}
	if !*smoke {
		names = append(names, "failover", "failover")
	}
	return slices.DeleteFunc(names, func(name string) bool { return s.whyNot(name) != "" })
}

func (s system) whyNot(scenario string) string {
	switch {
	case scenario == "failover" && s.nodes == 1:
		return "one node"
	case scenario == "held" && s.name == "valkey-queue":
		return "stores no holder"
	}
	return ""
}

func (s system) play(l *lab) {
	l = l.openBeside(s, setup{})
	must(map[string]func() error{"waiters": l.waiters, "idle": l.idle, "held": l.held, "failover": l.failover}[l.scenario]())
}

// waiters measures clients that all want one key. One round of a long queue can take a second, which is no slice.
func (l *lab) waiters() error {
	keys, holder, err := l.holdOne()
	if err != nil {
		return err
	}
	defer holder.Close()
	if err := l.checkHeld(l.addr(), keys); err != nil {
		return err
	}
	for _, clients := range []int{8, 32, 256} {
		waiters := l.gather(load{clients: clients})
		warmUp(l.pids, func() { waiters.mustMeasure(l.warmUpStep()) })
		measured, err := waiters.measure(span(2 * time.Second))
		emit(cell{N: clients}, measured, err)
		waiters.close()
	}
	return nil
}

// holdOne takes a key. The lock may end with its holder's connection.
func (l *lab) holdOne() (keys []string, holder locker, err error) {
	keys = newKeys(1)
	if holder, err = l.dial(l.addr()); err == nil {
		err = holder.lock(keys)
	}
	return keys, holder, err
}

// checkHeld fails if one more client gets the keys.
func (l *lab) checkHeld(addr string, keys []string) error {
	c, err := l.visit(addr)
	if err != nil {
		return err
	}
	defer func() { go c.Close() }()
	answer := make(chan error, 1)
	go func() { answer <- c.lock(keys) }()
	select {
	case err := <-answer:
		if err == nil {
			return errTwoHolders
		}
		return err
	case <-time.After(200 * time.Millisecond):
		return nil
	}
}

func (l *lab) connect(n int) ([]locker, error) {
	conns := make([]locker, n)
	const atOnce = 16 // fits every backlog
	return conns, together(atOnce, func(i int) (err error) {
		for ; i < n && err == nil; i += atOnce {
			conns[i], err = l.visit(l.addr())
		}
		return err
	})
}

func (l *lab) idle() error {
	var all []locker
	defer runtime.KeepAlive(&all) // the collector would close them
	return l.grow(10_000, 100, func() error {
		conns, err := l.connect(100)
		all = append(all, conns...)
		return err
	})
}

func (l *lab) held() error {
	conns, err := l.connect(80) // PostgreSQL slows down with the locks that one connection holds
	if err != nil {
		return err
	}
	defer runtime.KeepAlive(conns)
	return l.grow(1_000_000, 10*50, func() error {
		conns = append(conns[10:], conns[:10]...)
		return together(10, func(i int) error { return conns[i].lock(newKeys(50)) })
	})
}

// grow adds a step at a time, and reports memory at each power of ten and where it has to stop.
func (l *lab) grow(goal, step int, add func() error) error {
	free, allowed := freeMemory(), span(10*time.Second)
	var spent time.Duration
	for n := step; n <= goal; n += step {
		begin := time.Now()
		if err := add(); err != nil {
			return fmt.Errorf("after %d: %w", n-step, err)
		}
		c := cell{Name: l.scenario, N: n}
		switch spent += time.Since(begin); {
		case n == goal:
		case spent > allowed:
			c.Stopped = "time"
		case freeMemory() < free*3/4:
			c.Stopped = "memory"
		case !slices.Contains([]int{goal / 1000, goal / 100, goal / 10}, n):
			continue
		}
		if emit(c, figures{"mb": family(l.pids...).megabytes(), "per_s": float64(n) / spent.Seconds()}, nil); c.Stopped != "" {
			break
		}
	}
	return nil
}

// failover kills the leader and times the next grant. Attempts overlap, on old connections and on
// new ones, so that no client's timeout is in the figure.
func (l *lab) failover() error {
	time.Sleep(span(time.Second)) // a cluster that has just formed may have shorter timers
	if err := l.await(l.findLeader); err != nil {
		return err
	}
	keys, holder, err := l.holdOne()
	if err != nil {
		return err
	}
	defer runtime.KeepAlive(holder)
	var attempts []func() error
	for _, n := range slices.Delete(slices.Clone(l.members), l.leader, l.leader+1) {
		attempts = append(attempts, func() error { _, err := l.visit(n.client); return err })
		if _, ok := holder.(*multiplexed); ok { // these lock through followers too
			var old locker
			if err := l.await(func() (err error) { old, err = l.visit(n.client); return err }); err != nil {
				return err
			}
			attempts = append(attempts, func() error { _, err := old.(*multiplexed).acquire(newKeys(1)[0]); return err })
		}
	}
	begin := time.Now()
	l.kill(l.leader)
	granted := make(chan time.Duration, 1)
	for ; len(granted) == 0; time.Sleep(25 * time.Millisecond) {
		if time.Since(begin) > 25*time.Second {
			return errors.New("no grant within 25 s")
		}
		for _, attempt := range attempts {
			go func() {
				if attempt() == nil {
					granted <- time.Since(begin)
				}
			}()
		}
	}
	if err := l.await(l.findLeader); err != nil {
		return err
	}
	emit(cell{}, figures{"ms": float64((<-granted).Milliseconds())}, l.checkHeld(l.addr(), keys))
	return nil
}
