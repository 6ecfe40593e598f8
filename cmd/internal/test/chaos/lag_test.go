//go:build linux && clusters

package chaos

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/rig"
)

// Real TCP starts slowly, which the simulation does not show. The first answers to a new leader therefore come in
// bursts, and a leader that stepped down between two of them would never grant for long.
func TestChaosFailoverInASlowNetwork(t *testing.T) {
	t.Parallel()
	c := startNetworkedCluster(t, 3, 0, true, rig.Failover)
	b, err := client.New(client.Config{Addrs: c.ClientAddrs(), Dialer: c.Place.Dial})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	held, err := b.Acquire(t.Context(), "held", rig.Patience, 4*rig.Patience)
	if err != nil {
		t.Fatal(err)
	}

	nodes := c.network.Hosts[:3]
	defer c.network.Degrade(nodes, nodes, 400*time.Millisecond, 0)() // A round trip takes 400 to 800 ms.
	rig.Eventually(t, "a note on the latency", func() bool {
		return strings.Contains(c.Control("status").Stdout, "exceeds the election timeout of 250 ms")
	})
	killed := c.Leader()
	c.Kill(killed)

	var term uint64
	grants := 0
	rig.Eventually(t, "one leader to grant five locks in a row", func() bool {
		_, err := b.Acquire(t.Context(), fmt.Sprint(time.Now().UnixNano()), 5*time.Second, 10*time.Second)
		now, _ := c.View(c.Others(killed)[0])
		if err != nil || now.Term != term {
			term, grants = now.Term, 0
			return false
		}
		grants++
		return grants == 5
	})
	if err := held.Release(context.Background()); err != nil {
		t.Errorf("the lock has not outlived the failover: %v", err)
	}
}
