package requests

import (
	"errors"
	"testing"
	"time"

	"ticketing.internal/client/internal/failure"
	"ticketing.internal/wire"
)

func TestTermsAreCheckedAfterRounding(t *testing.T) {
	for terms, want := range map[Terms]error{
		{Wait: time.Hour, Lease: 250*time.Second + time.Millisecond - 1}: nil,
		{Wait: time.Hour + 1, Lease: time.Second}:                        wire.InvalidWait,
		{Wait: -1, Lease: time.Second}:                                   wire.InvalidWait,
		{Lease: time.Second - 1}:                                         wire.InvalidLease,
	} {
		if err := terms.Check("k"); !errors.Is(err, want) || errors.Is(err, failure.ErrInvalid) != (want != nil) {
			t.Errorf("wait %v, lease %v: got %v, want %v", terms.Wait, terms.Lease, err, want)
		}
	}
}

func TestAnAcquireThatMayWaitIsNeverSentAsOneThatMayNot(t *testing.T) {
	c := &Call{Terms: Terms{Wait: time.Second}, waitUntil: time.Second}
	for now, want := range map[time.Duration]time.Duration{
		0: time.Second, 1500 * time.Microsecond: 999 * time.Millisecond, time.Minute: time.Millisecond,
	} {
		if got := c.waitLeft(now); got != want {
			t.Errorf("after %v, %v are left, want %v", now, got, want)
		}
	}
}

// N proves that somebody else has ended the grant only if it answers the first attempt.
func TestALostAttemptExcusesOnlyALaterN(t *testing.T) {
	first, second := &Session{}, &Session{}
	for answered, want := range map[*Session]bool{first: false, second: true} {
		a := &attempts{open: []*Session{first, second}}
		a.notHeld(answered, true)
		if a.loseAll(); !a.gone || !a.lost || a.excusable != want {
			t.Errorf("N to the first attempt: %v; then %+v", answered == first, a)
		}
	}
}
