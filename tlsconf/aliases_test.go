package tlsconf

import (
	"testing"
	"time"
)

func TestNotAfterAndTellDates(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	r := newServer(t, lasting(t, t.TempDir(), newAuthority(t, "ca"), -100*day, day))
	if got := r.NotAfter(); !got.Equal(now.Add(day)) {
		t.Errorf("NotAfter is %v, want a day after %v", got, now)
	}
	told := 0
	r.Now = func() time.Time { return now }
	r.OnDates = func(string) { told++ }
	r.TellDates()
	r.TellDates()
	if told != 2 {
		t.Errorf("two calls of TellDates called OnDates %d times", told)
	}
}
