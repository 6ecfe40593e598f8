package lock

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"ticketing.internal/wire"
)

// newLongLead returns a fixture with a leader that holds key 1 for the longest lease.
func newLongLead(t *testing.T, limits Limits) *fixture {
	f := newFixture(t, limits)
	f.acquireFor(f.open("leader"), 1, key1, 0, wire.MaxLeaseMillis)
	return f
}

// asks has a client campaign on a new connection. Its address stands for the caller.
func (f *fixture) asks(clientName, caller string, wait time.Duration) {
	f.t.Helper()
	f.campaigns(f.m.OpenSession(Client{Name: clientName, Addr: caller}), 2, wait)
}

func (f *fixture) wantStandbys(callers ...string) {
	f.t.Helper()
	if got := f.standbys(); !slices.Equal(got, callers) {
		f.t.Errorf("the standbys are %q, want %q", got, callers)
	}
}

func TestACandidateThatAsksAgainKeepsItsPlace(t *testing.T) {
	const timerLag = 5 * time.Millisecond
	for name, test := range map[string]struct {
		wait, pause time.Duration
		askingAs    string
		want        []string
	}{
		"at once":            {2 * time.Minute, 0, "b", []string{"first", "second", "third"}},
		"just in time":       {time.Second, 999 * time.Millisecond, "b", []string{"first", "second", "third"}},
		"too late":           {2 * time.Minute, time.Second, "b", []string{"first", "third", "second"}},
		"after a short wait": {900 * time.Millisecond, 0, "b", []string{"first", "third", "second"}},
		"with another name":  {2 * time.Minute, 0, "d", []string{"first", "third", "second"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newLongLead(t, roomy)
			f.asks("a", "first", time.Hour)
			f.pass(time.Millisecond)
			f.asks("b", "second", test.wait)
			f.pass(time.Millisecond)
			f.asks("c", "third", time.Hour)
			f.pass(test.wait + timerLag)
			f.pass(test.pause)
			f.asks(test.askingAs, "second", time.Minute)
			f.wantStandbys(test.want...)
		})
	}
}

func TestACallerThatGivesUpDoesNotCostAnotherOfItsNameThePlace(t *testing.T) {
	for _, shared := range []string{"worker", ""} {
		f := newLongLead(t, roomy)
		f.asks(shared, "patient", 2*time.Minute)
		f.pass(time.Minute)
		f.asks("other", "later", time.Hour)
		f.pass(58 * time.Second)
		f.asks(shared, "impatient", 1500*time.Millisecond)
		f.pass(1600 * time.Millisecond)
		f.pass(500 * time.Millisecond)
		f.asks(shared, "patient", 2*time.Minute)
		f.wantStandbys("patient", "later")
	}
}

func TestOfEqualPlacesTheOneThatEndsFirstIsTaken(t *testing.T) {
	f := newLongLead(t, roomy)
	f.asks("a", "first", 2*time.Second)
	f.asks("a", "second", 2500*time.Millisecond)
	f.pass(time.Millisecond)
	f.asks("b", "third", time.Hour)
	f.pass(2100 * time.Millisecond)
	f.pass(500 * time.Millisecond)
	f.asks("a", "first", time.Hour)
	f.pass(700 * time.Millisecond)
	f.asks("a", "second", time.Hour)
	f.wantStandbys("first", "second", "third")
}

func TestCallersOfOneNameKeepTheirOrderForMonths(t *testing.T) {
	f := newFixture(t, roomy)
	s := f.open("10.0.0.1:1")
	// Key 0 is held for ever, because a waiter with the lease of a leader always stands first.
	extend := func(owner uint64) { f.waitsFor(s, owner, key0, wire.MaxLeaseMillis, 0) }
	extend(100)
	var began []int64
	for owner := range uint64(3) {
		began = append(began, f.now.Mono)
		f.campaigns(s, 1+owner, time.Hour)
		f.pass(100 * time.Microsecond)
	}
	for hour := range uint64(60 * 24) {
		extend(101 + hour)
		f.now.Mono += int64(time.Hour + 5*time.Millisecond)
		f.m.Tick(f.now, 100)
		for owner := range uint64(3) {
			f.waitsFor(s, 1+owner, key0, wire.CandidateLeaseMillis, 0)
		}
		f.m.EndBatch(f.now)
	}
	keys, _ := f.m.Keys(f.now, nil, &KeysQuery{Waiters: 10})
	var since []int64
	for _, w := range keys[0].Waiting {
		since = append(since, w.Since)
	}
	if !slices.Equal(since, began) {
		t.Errorf("after 60 days they have waited since %v, want %v", since, began)
	}
}

func TestABusyProgramDoesNotStayAheadOfAPatientCaller(t *testing.T) {
	const pause = 100 * time.Millisecond
	for _, wait := range []time.Duration{2 * time.Second, 10 * time.Second} {
		f := newLongLead(t, roomy)
		busy, owner := f.open("busy"), uint64(1)
		callForOneWait := func() {
			for range wait/pause + 1 {
				owner++
				f.campaigns(busy, owner, wait)
				f.pass(pause)
			}
		}
		callForOneWait()
		f.asks("other", "patient", time.Minute)
		callForOneWait()
		if ahead := slices.Index(f.standbys(), "patient"); ahead != 0 {
			t.Errorf("with waits of %v, the patient caller has the place %d, and not the first", wait, ahead)
		}
	}
}

func TestALoneLoopKeepsItsPlaceBesideTheOtherLeadsOfItsProgram(t *testing.T) {
	f := newLongLead(t, roomy)
	loop := f.open("loop")
	f.campaigns(loop, 2, 10*time.Second)
	f.acquireFor(loop, 3, "other#lead.1", 0, wire.MaxLeaseMillis)
	f.acquireFor(loop, 4, "other#lead.0", 120_000, wire.CandidateLeaseMillis)
	f.pass(time.Second)
	f.asks("other", "later", time.Hour)
	for range 3 {
		f.pass(10*time.Second + 5*time.Millisecond)
		f.pass(200 * time.Millisecond)
		f.campaigns(loop, 2, 10*time.Second)
	}
	f.withdraw(loop, 4, "other#lead.0")
	f.wantStandbys("loop", "later")
}

func TestStandbysOfOneConnectionKeepTheirPlacesPastTwoMinutes(t *testing.T) {
	f := newLongLead(t, roomy)
	program := f.open("program")
	f.campaigns(program, 2, 2*time.Minute)
	f.pass(5 * time.Second)
	f.asks("other", "between", time.Hour)
	f.pass(5 * time.Second)
	f.campaigns(program, 3, 2*time.Minute)
	f.pass(111 * time.Second)
	f.campaigns(program, 2, 2*time.Minute)
	f.wantStandbys("program", "between", "program")
}

func TestPlacesAreBounded(t *testing.T) {
	const callers = maxPlaces + 10
	f := newLongLead(t, Limits{Keys: 2, Waiters: callers, WaitersPerKey: callers, InFlight: 1})
	for i := range callers {
		s := f.m.OpenSession(Client{Name: fmt.Sprint("worker-", i%7)})
		f.m.Acquire(f.now, s, &wire.Request{Owner: 2, Key: []byte(key0), Wait: 1000, Lease: 1000})
	}
	f.pass(2 * time.Second)
	if kept := len(f.m.places.sorted); kept != maxPlaces || f.m.Queued() != 0 {
		t.Errorf("%d places are kept, and %d wait; want %d places", kept, f.m.Queued(), maxPlaces)
	}
}
