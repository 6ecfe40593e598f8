//go:build unix && clusters

package chaos

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/admin"
)

// A program gives each call a new name, from so many goroutines that hundreds of its marks are undecided at once.
func TestAJobStaysDoneBesideALeakOfMarks(t *testing.T) {
	t.Parallel()
	c := rig.NewCluster(t, 3, "TICKETING_MAX_KEYS=4000")
	c.StartAll()
	config := client.Config{Addrs: c.ClientAddrs(), TryFor: rig.Patience, Logger: slog.New(slog.DiscardHandler)}
	leak, billing := connect(t, config), connect(t, config)
	daily := client.OnceOptions{Round: 24 * time.Hour, Scheduled: time.Now()}
	job := func(context.Context, *client.Run) error { return nil }

	ctx, cancel := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer leak.Close()
	defer cancel()
	for caller := range 1000 {
		callers.Go(func() {
			for call := 0; ctx.Err() == nil; call++ {
				leak.Once(ctx, fmt.Sprint("leak/", caller, "/", call), daily, job)
			}
		})
	}
	c.Leader().Process.AwaitLog("the group of this key has filled its share of marks")
	if v, _ := c.View(c.Leader()); !slices.Contains(v.Refusing, "marks") {
		t.Errorf("these limits refuse: %q", v.Refusing)
	}

	for _, want := range []bool{true, false} {
		if ran, err := billing.Once(t.Context(), "billing/invoices", daily, job); ran != want || err != nil {
			t.Fatalf("Once returns %t and %v, want %t", ran, err, want)
		}
	}
	// A round without its mark would be skipped too, until its window has ended.
	var page struct{ Keys []admin.KeyEntry }
	getJSON(t, c.Leader(), "/keys?prefix=billing/", &page)
	if len(page.Keys) != 1 || !page.Keys[0].IsMark {
		t.Errorf("the round is not done: %+v", page.Keys)
	}
	if v, _ := c.View(c.Leader()); v.Marks > 1801 {
		t.Errorf("there are %d marks, want at most 1,801", v.Marks)
	}
}
