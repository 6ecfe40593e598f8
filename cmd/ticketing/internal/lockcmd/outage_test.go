package lockcmd

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

type cutOff struct{}

func (cutOff) Error() string      { return "cut off" }
func (cutOff) Obstacles() []error { return nil }

func TestAStandbyReportsAnOutageOnce(t *testing.T) {
	both := []string{serversAreLost + "cut off", serversAreBack}
	for name, tt := range map[string]struct {
		outage, stopAfter time.Duration
		want              []string
	}{
		"a failover":               {2 * time.Second, time.Hour, nil},
		"an outage":                {time.Minute, time.Hour, both},
		"it leads at the return":   {4500 * time.Millisecond, 4501 * time.Millisecond, both},
		"a signal in the outage":   {time.Hour, time.Minute, both[:1]},
		"a signal in the failover": {time.Hour, 2 * time.Second, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			back := time.Now().Add(tt.outage)
			waitReady := func(ctx context.Context) error {
				select {
				case <-time.After(time.Until(back)):
				case <-ctx.Done():
				}
				if time.Now().Before(back) {
					return cutOff{}
				}
				return nil
			}
			var said []string
			stop := reportOutages(waitReady, quietOutage, func(text string) { said = append(said, text) })
			<-time.After(tt.stopAfter)
			stop()
			if !slices.Equal(said, tt.want) {
				t.Errorf("%s: it says %q, want %q", name, said, tt.want)
			}
		})
	}
}
