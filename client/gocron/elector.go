package gocronlock

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"ticketing.internal/client"
)

// retryPause is how long an Elector waits before it tries again after an error of its configuration, and before it
// looks for a refusal again.
const retryPause = time.Second

// ErrNotLeader says that this instance does not lead at the moment, so it runs no job.
var ErrNotLeader = errors.New("this instance is not the leader")

// Elector lets one instance run all jobs of a scheduler. Give it to gocron.WithDistributedElector. It competes
// for a lead from NewElector until Close, also after it has lost the lead. It is safe for concurrent use.
type Elector struct {
	// Immutable after NewElector.
	stop  context.CancelFunc
	tasks sync.WaitGroup // tasks counts campaign and watchForRefusals.

	// Guarded by mu.
	mu      sync.Mutex
	tenure  context.Context // tenure ends with the present tenure. It is nil while this instance is a standby.
	problem error           // problem says how the latest call of Lead has ended.
	refusal error           // refusal is set from a refused secret or certificate until a node serves again.
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector lets this instance compete for the lead of name, which is any key. The lease is
// 3 s to 250 s: if the leader crashes, another instance takes over within that time.
//
// It returns after the first attempt, so that a job that starts immediately finds a leader. Its error is
// client.ErrInvalid, client.ErrAuth or client.ErrClosed. If no server can be reached, the Elector keeps trying.
func NewElector(broker *client.Broker, name string, lease time.Duration) (*Elector, error) {
	ctx, stop := context.WithCancel(context.Background())
	e := &Elector{stop: stop}
	first := make(chan error, 1)
	e.tasks.Go(func() { e.campaign(ctx, broker, name, lease, first) })
	if err := <-first; isPermanent(err) {
		e.Close()
		return nil, err
	}
	e.tasks.Go(func() { e.watchForRefusals(ctx, broker) })
	return e, nil
}

// IsLeader returns nil if this instance leads now, and otherwise ErrNotLeader. It sends no request. It reads the clock,
// so it is also right immediately after the process was paused.
func (e *Elector) IsLeader(context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.tenure != nil && e.tenure.Err() == nil:
		return nil
	case e.refusal != nil:
		return fmt.Errorf("%w: %w", ErrNotLeader, e.refusal)
	case e.problem != nil:
		return fmt.Errorf("%w: %w", ErrNotLeader, e.problem)
	}
	return ErrNotLeader
}

// Close gives up the lead, so that another instance takes over immediately. Call it after the scheduler's Shutdown has
// returned nil, and before the Broker is closed. After an error of Shutdown, jobs may still run, so leave the lead to
// its lease. If no server confirms the release within 5 s, the lead ends with its lease too.
func (e *Elector) Close() {
	e.stop()
	e.tasks.Wait()
}

// campaign leads whenever it can, until ctx ends or the Broker is closed. first gets the outcome of the first attempt.
func (e *Elector) campaign(
	ctx context.Context, broker *client.Broker, name string, lease time.Duration, first chan<- error,
) {
	var firstOnly, warnOnce sync.Once
	report := func(err error) { firstOnly.Do(func() { first <- err }) }
	for wait := time.Duration(0); ctx.Err() == nil; wait = client.Forever {
		err := broker.Lead(ctx, name, wait, lease, func(tenure context.Context, _ *client.Leadership) error {
			e.beginTenure(tenure)
			report(nil)
			<-tenure.Done()
			return nil
		})
		if errors.Is(err, client.ErrLeadLost) && isClosed(broker) { // The Broker itself warns of any other loss.
			slog.Warn("ticketing: the scheduler has lost its lead, and its running jobs go on", "error", err)
		}
		if wait > 0 && errors.Is(err, client.ErrInvalid) { // NewElector has returned, and gocron shows no error.
			warnOnce.Do(func() { slog.Warn("ticketing: the scheduler cannot lead, so it runs no job", "error", err) })
		}
		e.endTenure(err)
		report(err)
		if errors.Is(err, client.ErrClosed) {
			return
		}
		if isPermanent(err) { // A secret or certificate may be repaired while the program runs.
			select {
			case <-ctx.Done():
			case <-time.After(retryPause):
			}
		}
	}
}

// watchForRefusals notes for IsLeader when no node serves and one refuses the secret or a certificate.
// The error of Lead would not do, because a standby goes on waiting.
func (e *Elector) watchForRefusals(ctx context.Context, broker *client.Broker) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryPause):
		}
		looking, cancel := context.WithTimeout(ctx, retryPause)
		err := broker.WaitReady(looking)
		cancel()
		switch {
		case errors.Is(err, client.ErrClosed):
			return
		case err == nil, errors.Is(err, client.ErrAuth):
			e.setRefusal(err)
		}
	}
}

func (e *Elector) setRefusal(refusal error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.refusal = refusal
}

func (e *Elector) beginTenure(tenure context.Context) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.tenure, e.problem = tenure, nil
}

func (e *Elector) endTenure(problem error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.tenure, e.problem = nil, problem
}

// isPermanent reports whether err is one that an immediate retry cannot fix.
func isPermanent(err error) bool {
	return errors.Is(err, client.ErrInvalid) || errors.Is(err, client.ErrAuth) || errors.Is(err, client.ErrClosed)
}
