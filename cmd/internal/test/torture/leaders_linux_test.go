package torture

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/history"
	"ticketing.internal/cmd/ticketing/fault"
	"ticketing.internal/wire"
)

// election is the candidates of one round, who all want to lead one name.
type election struct {
	*load
	resigning context.Context
	resign    context.CancelFunc
	running   sync.WaitGroup

	// Guarded by load.mu.
	tenures   []history.Tenure
	acquires  []history.LeadAcquire
	lost      int
	lastBegan time.Duration
}

// startElection starts two candidates on the clients' host, and one that a cut leaves on the side of a node.
// Each native client is a candidate too.
func (l *load) startElection() *election {
	e := &election{load: l}
	e.resigning, e.resign = context.WithCancel(l.ctx)
	for _, host := range []*fault.Host{l.clients, l.clients, l.seats[0].Host} {
		broker, err := client.New(client.Config{
			Addrs: l.addrs(clientPort), Token: clientToken, Dialer: host.Dial,
			Hooks: client.Hooks{Reply: e.noteAcquire},
		})
		l.must(err)
		random := rand.New(rand.NewPCG(l.random.Uint64(), 0))
		e.running.Go(func() {
			defer broker.Close()
			for e.resigning.Err() == nil {
				e.stand(broker, upTo(random, history.LeadLease*2/3))
			}
		})
	}
	for _, c := range l.natives {
		random := rand.New(rand.NewPCG(l.random.Uint64(), 0))
		e.running.Go(func() {
			for e.resigning.Err() == nil && !e.Failed() {
				e.standNative(c, upTo(random, history.LeadLease*2/3))
			}
		})
	}
	return e
}

// stand waits for the lead, and works for so long. The wait is never cancelled: that would leave acquires of unknown
// fate, which weaken the check of refusals.
func (e *election) stand(broker *client.Broker, work time.Duration) {
	err := broker.Lead(context.Background(), e.key("lead"), history.LeadLease, history.LeadLease,
		func(ctx context.Context, l *client.Leadership) error {
			began := e.begin()
			select {
			case <-time.After(work):
			case <-ctx.Done():
			case <-e.resigning.Done():
			}
			ended := min(e.now(), l.Deadline().Sub(e.began))
			e.noteTenure(history.Tenure{Token: l.Token(), Began: began, Ended: ended})
			return nil
		})
	if errors.Is(err, client.ErrLeadLost) {
		e.noteLoss()
	}
}

// begin notes that the work of a leader begins, and returns the time.
func (e *election) begin() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lastBegan = e.now()
	return e.lastBegan
}

// noteTenure drops a tenure that was over before its work began.
func (e *election) noteTenure(t history.Tenure) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if t.Ended > t.Began {
		e.tenures = append(e.tenures, t)
	}
}

func (e *election) noteLoss() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lost++
}

// noteAcquire records each acquire that has taken a token, or may have.
func (e *election) noteAcquire(_ context.Context, asked wire.Op, err error, took time.Duration) {
	if asked != wire.OpAcquire || err != nil && history.OfError(err) != history.Unknown {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now := e.now()
	e.acquires = append(e.acquires, history.LeadAcquire{Sent: now - took, Ended: now, Unknown: err != nil})
}

// awaitLeader waits until a tenure begins.
func (e *election) awaitLeader() {
	since := e.now()
	e.await("a new leader among the clients", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.lastBegan > since
	})
}

// finish lets the candidates end, and adds what they saw to the history. It may be called again.
func (e *election) finish() {
	e.resign()
	e.running.Wait()
	e.history.Tenures = append(e.history.Tenures, e.tenures...)
	e.history.LeadAcquires = append(e.history.LeadAcquires, e.acquires...)
	e.heard["tenures"] += len(e.tenures)
	e.heard["tenures lost"] += e.lost
	e.tenures, e.acquires, e.lost = nil, nil, 0
}
