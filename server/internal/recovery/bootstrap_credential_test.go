package recovery

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

// found returns the requests of a bootstrap to the nodes with these reports, and the credential in them.
func found(t *testing.T, order *Bootstrap, reports []*Report) ([]*Request, *auth.BootstrapCredential) {
	t.Helper()
	order.Secrets, _ = auth.NewClusterSecrets([]byte("the secret of these tests"))
	v := judge(order, reports)
	if v.Step != Start {
		t.Fatalf("the verdict is %+v", v)
	}
	plan := order.found(surveyOfSeats(reports), raft.Domain{7}, testWall)
	if plan.Err != nil {
		t.Fatal(plan.Err)
	}
	requests := slices.Concat(plan.HandOver...)
	c, _, err := auth.ParseBootstrap(order.Secrets, requests[0].Control.Credential)
	if err != nil {
		t.Fatal(err)
	}
	return requests, c
}

func TestBootstrapCountsAnUnknownLimitAsTheLongest(t *testing.T) {
	reports := seatsOf("ele")
	reports[1].Standing.LongestLeaseMillis = 0
	order := &Bootstrap{AfterLoss: true, MaxLeaseMillis: 2000}
	_, c := found(t, order, reports)
	if told := c.HandOver.PriorLeaseMillis; order.PauseMillis != wire.MaxLeaseMillis || told != wire.MaxLeaseMillis {
		t.Errorf("the pause is %d ms, and the empty nodes are told %d ms", order.PauseMillis, told)
	}
}

func TestBootstrapKeepsTheLimitOfALostClusterThatHadNone(t *testing.T) {
	reports := seatsOf("lle")
	reports[0].MaxLeaseMillis = 0
	if _, c := found(t, &Bootstrap{AfterLoss: true}, reports); c.MaxLeaseMillis != wire.MaxLeaseMillis {
		t.Errorf("the longest lease is %d ms", c.MaxLeaseMillis)
	}
}

func TestBootstrapCredentialCoversEverySourceOfTokens(t *testing.T) {
	const ahead = 40_000
	for name, test := range map[string]struct {
		floor uint64
		seats string
		base  uint64
	}{
		"the latest clock": {0, "eee", raft.ClockTokenBase(testWall + ahead + OpeningLimit.Milliseconds())},
		"the floor":        {1 << 61, "lle", 1 << 61},
		"the highest mark": {1 << 59, "lle", 1<<60 + 2},
	} {
		reports := seatsOf(test.seats)
		reports[1].WallMillis += ahead
		reports[2].WallMillis -= ahead
		_, c := found(t, &Bootstrap{AfterLoss: true, TokenFloor: test.floor}, reports)
		if c.TokenBase != test.base || c.Expired(testWall+ahead) || c.Early(testWall-ahead) {
			t.Errorf("%s: the credential is %+v, and its base should be %d", name, c, test.base)
		}
	}
}

func TestBootstrapRefusesClocksThatYieldNoTokens(t *testing.T) {
	past := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	for _, test := range []struct {
		operatorClock int64
		floor         uint64
		step          Step
		says          string
	}{
		{past, 0, Refuse, "has a clock that says 2024-01-01T00:00:00Z"},
		{past, 7, Start, ""},
		{testWall, 0, Wait, "away from this machine's"},
	} {
		s := new(Survey)
		for i, r := range seatsOf("eee") {
			r.WallMillis = past
			s.Add(addrOf(i+1), &wire.ControlReply{Data: r.Encode()}, nil, test.operatorClock)
		}
		order := Bootstrap{Attempt: Attempt{Peers: allSeats}, TokenFloor: test.floor}
		if v := order.judge(s); v.Step != test.step || !strings.Contains(v.Why, test.says) {
			t.Errorf("%+v: the verdict is %+v", test, v)
		}
	}
}

func TestBootstrapAsksTheRightProcessesInAFixedOrder(t *testing.T) {
	reports := seatsOf("euu")
	order := new(Bootstrap)
	requests, _ := found(t, order, reports)
	if order.StateIn != 2 || len(requests) != 3 || requests[0].Seat != 3 || requests[2].Seat != 1 {
		t.Errorf("seat %d has state, and the requests are %+v", order.StateIn, requests)
	}
	reports[1].Standing.Spent = true
	requests = order.restarts(surveyOfSeats(reports)).HandOver[0]
	if len(requests) != 1 || requests[0].Addr != addrOf(2) || requests[0].Control.Kind != wire.ControlRestart ||
		requests[0].Control.Self.Incarnation != reports[1].Self.Incarnation {
		t.Errorf("the restarts are %+v", requests)
	}
}

func TestNodeChecksTheCredentialOfABootstrap(t *testing.T) {
	type credential = auth.BootstrapCredential
	for _, test := range []struct {
		says   string
		change func(*Report, *credential)
	}{
		{"takes only a credential of", func(_ *Report, c *credential) { c.HandOver = nil }},
		{"takes only a credential of", func(_ *Report, c *credential) { c.MaxLeaseMillis = 250_001 }},
		{"takes only a credential of", func(_ *Report, c *credential) { c.HandOver.PriorLeaseMillis = 250_001 }},
		{"has restarted", func(r *Report, _ *credential) { r.Self.Incarnation[9]++ }},
		{"takes part in another cluster", func(r *Report, _ *credential) { r.Standing.Spent = true }},
		{"state of a lost cluster", func(r *Report, _ *credential) { r.Standing.HasState = true }},
		{"leads to the node of seat 3", func(r *Report, _ *credential) { r.Standing.Seat = 3 }},
		{"has the list", func(_ *Report, c *credential) { c.Seats[2].PeerAddr = "other:1" }},
		{"repair its disk", func(r *Report, _ *credential) { r.Busy = "repair its disk" }},
	} {
		reports := seatsOf("eee")
		_, c := found(t, new(Bootstrap), reports)
		test.change(reports[0], c)
		if why := reports[0].BootstrapRefusal(c); !strings.Contains(why, test.says) {
			t.Errorf("the node says %q, and should say %q", why, test.says)
		}
	}
}

func TestNodeWithAnOutdatedListTakesTheCredentialAfterALoss(t *testing.T) {
	reports := seatsOf("lle")
	reports[0].Standing.Peers = []string{addrOf(1), addrOf(2), "moved:1"}
	_, c := found(t, &Bootstrap{AfterLoss: true}, reports)
	if why := reports[0].BootstrapRefusal(c); why != "" {
		t.Errorf("the node %s", why)
	}
}

func TestCredentialThatCannotBeMadeIsNotHandedOver(t *testing.T) {
	roster := restarted()[addrOf(1)].Roster
	roster.Marked, roster.Seats[2].PeerAddr = true, addrOf(2) // A credential has no address twice.
	reports := seatsOf("ll")
	reports[0].Roster, reports[1].Roster = roster, roster
	secrets, _ := auth.NewClusterSecrets([]byte("the secret of these tests"))
	r := NewRefounding(nil)
	r.Survey, r.Founders = surveyOfSeats(reports), SetOf(1, 2)
	r.Found(secrets, raft.Domain{7}, Time{Wall: testWall})
	if sent := r.Begin(Time{}); len(sent) > 0 || !r.IsOver() || !errors.Is(r.Err, auth.ErrCredentialForm) {
		t.Errorf("it sends %d requests, and the error is %v", len(sent), r.Err)
	}
}
