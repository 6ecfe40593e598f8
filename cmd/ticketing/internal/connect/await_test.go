package connect

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/cli"
)

// dial is how the dial of one address ends, and when.
type dial struct {
	takes            time.Duration
	connects, serves bool
}

// scriptedDials stands for a broker, whose own clock cannot be faked.
type scriptedDials struct {
	began time.Time
	dials []dial
}

func (s scriptedDials) Stats() (stats client.Stats) {
	for _, d := range s.dials {
		if time.Since(s.began) < d.takes {
			continue
		}
		stats.Dials++
		if d.connects {
			stats.Connections++
		}
		if d.serves {
			stats.Serving++
		}
	}
	return stats
}

func (s scriptedDials) WaitReady(ctx context.Context) error {
	for s.Stats().Serving == 0 {
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), noAnswer{})
		}
	}
	if s.Stats().Serving > 1 {
		return errSeparateServers
	}
	return nil
}

var errSeparateServers = errors.New("two separate servers")

type noAnswer struct{}

func (noAnswer) Error() string      { return "no answer" }
func (noAnswer) Obstacles() []error { return nil }

func TestHowLongACommandWaitsForItsServers(t *testing.T) {
	const ms = time.Millisecond
	var (
		leader   = dial{connects: true, serves: true}
		slow     = dial{takes: 3000 * ms, connects: true, serves: true}
		follower = dial{takes: 10 * ms, connects: true}
		refused  = dial{}
		silent   = dial{takes: time.Hour}
	)
	for name, tt := range map[string]struct {
		dials                []dial
		limit, timeout, want time.Duration // The default limit is 1 s.
		fails                bool
	}{
		"one server":            {dials: []dial{leader}},
		"a dead machine":        {dials: []dial{leader, follower, silent}, want: 10 * ms},
		"the other refuses":     {dials: []dial{leader, refused}},
		"the other is silent":   {dials: []dial{leader, silent}, want: 250 * ms},
		"little time is left":   {dials: []dial{leader, silent}, timeout: 200 * ms, want: 100 * ms},
		"a slow leader":         {dials: []dial{slow, follower, silent}, want: 3000 * ms},
		"all refuse":            {dials: []dial{refused, refused}, want: 1000 * ms, fails: true},
		"no leader":             {dials: []dial{follower, follower}, want: 1000 * ms, fails: true},
		"a late refusal":        {dials: []dial{{takes: 2000 * ms}}, want: 2000 * ms, fails: true},
		"silence":               {dials: []dial{silent}, want: 5000 * ms, fails: true},
		"a long wait":           {dials: []dial{silent}, limit: 6000 * ms, want: 6000 * ms, fails: true},
		"the caller's deadline": {dials: []dial{slow}, timeout: 2000 * ms, want: 2000 * ms, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(tt.timeout, time.Hour))
			defer cancel()
			began := time.Now()
			c := &Client{state: scriptedDials{began, tt.dials}, now: time.Now, addresses: uint64(len(tt.dials))}
			err := c.AwaitServer(ctx, cmp.Or(tt.limit, time.Second))
			if took := time.Since(began); took != tt.want || (err != nil) != tt.fails {
				t.Errorf("%s: after %v: %v", name, took, err)
			}
			text := "gave up after " + tt.want.String() + ": no answer"
			if err != nil && (ExitCode(err) != cli.ExitUnreachable || !strings.HasSuffix(err.Error(), text)) {
				t.Errorf("%s: the exit code is %d, and the error is %q", name, ExitCode(err), err)
			}
		})
	}
}

func TestSeparateServersAreRefusedIfTheSecondAnswersInTime(t *testing.T) {
	for delay, want := range map[time.Duration]error{
		30 * time.Millisecond:  errSeparateServers,
		249 * time.Millisecond: errSeparateServers,
		251 * time.Millisecond: nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			dials := []dial{{connects: true, serves: true}, {takes: delay, connects: true, serves: true}}
			c := &Client{state: scriptedDials{time.Now(), dials}, now: time.Now, addresses: 2}
			err := c.AwaitServer(t.Context(), 0)
			if !errors.Is(err, want) || err != nil && ExitCode(err) != cli.ExitUnreachable {
				t.Errorf("with a second answer after %v: %v, want %v", delay, err, want)
			}
		})
	}
}
