package recovery

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

const testWall = 1_800_000_000_000

func addrOf(seat int) string { return fmt.Sprintf("n%d:5325", seat) }

// restarted returns the reports of three nodes after a power cut, by address.
func restarted() map[string]*Report {
	roster := raft.Roster{Generation: 2}
	for seat := 1; seat <= 3; seat++ {
		roster.Seats = append(roster.Seats, raft.RosterSeat{Home: raft.Home{byte(seat)}, PeerAddr: addrOf(seat)})
	}
	reports := map[string]*Report{}
	for seat := 1; seat <= 3; seat++ {
		reports[addrOf(seat)] = &Report{
			Self: raft.Member{Incarnation: raft.Incarnation{0xa0, byte(seat)}}, WallMillis: testWall,
			Seat: raft.Seat(seat), Homes: []raft.Home{{byte(seat)}}, Roster: roster,
			MaxLeaseMillis: 30_000, TokenMark: 1<<60 + uint64(seat%3),
		}
	}
	return reports
}

// surveyOf asks the node of seat 1, and whomever that leads to.
func surveyOf(reports map[string]*Report) *Survey {
	s, first := new(Survey), []string{addrOf(1)}
	for addrs := s.Unasked(first); len(addrs) > 0; addrs = s.Unasked(first) {
		for _, addr := range addrs {
			if r := reports[addr]; r != nil {
				s.Add(addr, &wire.ControlReply{Data: r.Encode()}, nil, testWall)
			} else {
				s.Add(addr, nil, errors.New("no answer"), testWall)
			}
		}
	}
	return s
}

// runIn has the first two nodes run in Raft, with the third voter and the newcomers of a joint half gone.
func runIn(reports map[string]*Report, joint bool) {
	a, b := reports[addrOf(1)], reports[addrOf(2)]
	a.InRaft, b.InRaft = true, true
	a.Configuration.Voters = []raft.Member{a.Self, b.Self, {NodeID: 3}}
	if joint {
		a.Configuration.Next = []raft.Member{a.Self, {NodeID: 3}, {NodeID: 4}}
	}
}

// A node logs each change of its advice, so the text must not depend on which answer comes first.
func TestTheLowestSeatThatKnowsALeaderIsNamed(t *testing.T) {
	for _, order := range [][]int{{2, 3}, {3, 2}} {
		s := new(Survey)
		for _, seat := range order {
			r := Report{Seat: raft.Seat(seat), HearsLeader: true}
			s.Add(addrOf(seat), &wire.ControlReply{Data: r.Encode()}, nil, testWall)
		}
		if o := s.Obstacle(); o.Seat != 2 {
			t.Errorf("after answers in the order %v, the obstacle is %q", order, o.Why)
		}
	}
}

func TestObstacles(t *testing.T) {
	type all = map[string]*Report
	for name, test := range map[string]struct {
		change func(reports all, second *Report)
		want   string
	}{
		"none":                {func(all, *Report) {}, ""},
		"a leader":            {func(_ all, r *Report) { r.HearsLeader = true }, "seat 2 (n2:5325) knows a leader"},
		"a majority":          {func(a all, _ *Report) { runIn(a, false) }, "repair the network"},
		"of one half only":    {func(a all, _ *Report) { runIn(a, true) }, ""},
		"silence":             {func(a all, _ *Report) { delete(a, addrOf(2)) }, "seat 2 (n2:5325) could not be asked"},
		"another directory":   {func(_ all, r *Report) { r.Homes[0][5]++ }, "another state directory"},
		"another seat":        {func(_ all, r *Report) { r.Seat = 3 }, "leads to the node of seat 3"},
		"changing":            {func(_ all, r *Report) { r.Changing = 7 }, "by node 7"},
		"changing, but older": {func(_ all, r *Report) { r.Changing, r.Roster.Generation = 7, 1 }, ""},
		"no roster yet":       {func(_ all, r *Report) { r.Roster = raft.Roster{} }, ""},
		"no roster at all":    {func(a all, _ *Report) { a[addrOf(1)].Roster = raft.Roster{} }, "never formed"},
		"busy":                {func(_ all, r *Report) { r.Busy = "is busy" }, "seat 2 (n2:5325) is busy"},
		"a clock behind":      {func(_ all, r *Report) { r.WallMillis -= 51_000 }, "set the clocks"},
		"half founded":        {func(_ all, r *Report) { r.Founding = true }, ""},
		"being founded": {func(a all, _ *Report) {
			for _, r := range a {
				r.Founding = true
			}
		}, "being refounded already"},
	} {
		reports := restarted()
		test.change(reports, reports[addrOf(2)])
		o := surveyOf(reports).Obstacle()
		if (o == nil) != (test.want == "") || o != nil && !strings.Contains(o.Why, test.want) {
			t.Errorf("%s: the obstacle is %+v, want %q", name, o, test.want)
		}
	}
}

// The first node has the old configuration, whose majority runs. The second one may have a joint entry.
func TestAdviceDuringAReplacement(t *testing.T) {
	reports := restarted()
	runIn(reports, false)
	a, b := reports[addrOf(1)], reports[addrOf(2)]
	const stuck = "if the cluster runs nowhere else, restart all nodes at once, and then make a new cluster"
	for name, test := range map[string]struct {
		next []raft.Member
		want string
	}{
		"no joint entry":            {nil, "restart none"},
		"a majority of both":        {[]raft.Member{a.Self, b.Self, {NodeID: 4}}, "restart none"},
		"a majority of only a half": {[]raft.Member{b.Self, {NodeID: 3}, {NodeID: 4}}, stuck},
	} {
		b.Configuration = raft.Configuration{Voters: a.Configuration.Voters, Next: test.next}
		if o := surveyOf(reports).Obstacle(); o == nil || !o.Alive || !strings.Contains(o.Why, test.want) {
			t.Errorf("%s: the obstacle is %+v, want %q", name, o, test.want)
		}
	}
}

func TestSurveysAgreeOnlyOnTheSameProcesses(t *testing.T) {
	reports := restarted()
	first := surveyOf(reports)
	if first.ConfirmedFounders(nil) != 0 || surveyOf(reports).ConfirmedFounders(first) == 0 {
		t.Error("one survey is enough, or two equal ones are not")
	}
	reports[addrOf(3)].Self.Incarnation[5]++
	if surveyOf(reports).ConfirmedFounders(first) != 0 {
		t.Error("two surveys agree, though a node has restarted in between")
	}
}

func TestCredentialOfTheSuccessor(t *testing.T) {
	secrets, _ := auth.NewClusterSecrets([]byte("the secret of these tests"))
	survey := surveyOf(restarted())
	handovers, err := survey.Found(survey.candidates, secrets, raft.Domain{7}, testWall, Validity)
	if err != nil || len(handovers) != 3 || handovers[0].Addr != addrOf(3) || handovers[2].Seat != 1 {
		t.Fatalf("%+v, %v", handovers, err)
	}
	c, _, err := auth.ParseBootstrap(secrets, handovers[0].Control.Credential)
	if err != nil || !RosterOf(c).Equal(survey.Roster) || c.MaxLeaseMillis != 30_000 || c.TokenBase != 1<<60+2 ||
		!c.AfterLoss || c.NotAfterMillis != testWall+120_000 {
		t.Errorf("the credential is %+v, %v", c, err)
	}
}

func FuzzDecodeReport(f *testing.F) {
	reports := restarted()
	runIn(reports, true)
	reports[addrOf(1)].LookAt = []string{addrOf(2), addrOf(4)}
	whole := reports[addrOf(1)].Encode()
	for end := range whole {
		if _, err := DecodeReport(whole[:end]); err == nil {
			f.Errorf("the first %d bytes of a report decode", end)
		}
	}
	f.Add(whole)
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := DecodeReport(data)
		if err != nil {
			return
		}
		// Bit 0 of the standing's flags is always sent, and never read. Another of these flags shows their place.
		again, want := r.Encode(), bytes.Clone(data)
		r.Standing.Spent = !r.Standing.Spent
		for i, b := range r.Encode() {
			if b != again[i] {
				want[i] |= 1
			}
		}
		if !bytes.Equal(again, want) {
			t.Errorf("%x is encoded again as %x", data, again)
		}
	})
}

// `cluster bootstrap --start-over` of 0.16.0 refuses a node whose report lacks bit 0 of the standing's flags.
func TestReportSaysThatTheNodeWaits(t *testing.T) {
	empty, withState := new(Report).Encode(), (&Report{Standing: Standing{HasState: true}}).Encode()
	flags := 0
	for empty[flags] == withState[flags] {
		flags++
	}
	if empty[flags] != 0b01 || withState[flags] != 0b11 {
		t.Errorf("the flags are %#b, and %#b with a state file", empty[flags], withState[flags])
	}
}
