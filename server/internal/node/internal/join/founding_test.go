package join

import (
	"strings"
	"testing"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/wire"
)

func shown(seat int) PeerShown {
	return PeerShown{raft.MemberInfo{Member: member(seat), Seat: raft.Seat(seat)}}
}

func TestProposalIsAcceptedOnceAndAfterTheWrite(t *testing.T) {
	p := byCommand(t)
	foreign := p.proposal()
	foreign.Members[1].Member = member(2)
	p.check(len(did[Write](p.on(Proposed{foreign}))) == 0, "it accepts a proposal that names another process")
	p.check(len(did[Write](p.proposedTo())) == 1 && p.Marker.HasNodeID(2), "it does not write its marker")
	p.check(len(did[Write](p.proposedTo())) == 0, "it accepts twice")
	p.check(len(did[Tell](p.due())) == 0, "it tells before the write")
	p.check(len(did[Tell](p.written())[0].Acceptances) == 1, "it does not tell of its acceptance")
}

func TestSeat1ProposesWhenAllAreThere(t *testing.T) {
	p := start(t, BootstrapRoute(successorCredential(), raft.CredentialID{1}, 1), withMarker(memberMarker(ownDomain)))
	p.on(shown(2)).on(PeerGone{member(2)}).on(shown(3)).due()
	p.check(len(did[Write](p)) == 0, "it proposes without seat 2")
	p.on(shown(2)).due()
	p.check(len(did[Write](p)) == 1 && len(did[Tell](p)) == 0, "it does %v", p.actions)
	p.check(did[Tell](p.written())[0].Initial != nil, "it does not tell its proposal")
}

func TestWhatWakesAFirstNode(t *testing.T) {
	p := byCommand(t).due()
	p.check(p.acceptedBy(1).pause() == 0, "news do not wake it")
	p.check(p.due().acceptedBy(1).pause() > 0, "what it knows wakes it")
	p = byCommand(t).opening()
	p.check(p.on(shown(1)).pause() > 0, "a node in Raft is woken by a peer")
	p.check(p.on(Connected{}).pause() == 0, "a new connection is not used")
}

func TestDomainDoesNotOpenInTime(t *testing.T) {
	held := func(p *process) *process { p.view.BootstrapHeld = true; return p }
	for name, test := range map[string]struct {
		p    *process
		want outcome
	}{
		"a successor":                  {bySuccession(t).expired(), restarts},
		"the command":                  {byCommand(t).pass(21 * time.Second), waitsAnew},
		"the command, disk hangs":      {byCommand(t).proposedTo().pass(21 * time.Second), waitsAnew},
		"the command has time":         {byCommand(t).proposedTo(), stays},
		"in Raft, and it has time":     {byCommand(t).opening(), stays},
		"in Raft":                      {byCommand(t).opening().expired(), restarts},
		"in Raft with the first entry": {held(byCommand(t).opening().expired()), stays},
	} {
		t.Run(name, func(t *testing.T) {
			test.p.t = t
			test.p.due().comesTo(test.want)
		})
	}
}

func TestOpeningEnds(t *testing.T) {
	p := byCommand(t).opening()
	p.view.Open = true
	p.on(PeerRestarted{Seat: 3})
	p.check(!strings.Contains(p.logged, "was restarted"), "it logs %q", p.logged)
	p.check(p.Boot() != nil, "it has no bootstrap")
	p.due().expect(Member)
	p.check(p.Boot() == nil && p.PriorLeases() == peer.PriorLeases{}, "a member still founds")

	// The others get a second in which to hear that the domain is burned.
	p = byCommand(t).opening()
	p.view.Burned = true
	p.check(p.due().on(Connected{}).expect(Opening).pause() == time.Second, "it ends at once")
	p.due().comesTo(restarts)
}

func TestWhoDidNotTakePart(t *testing.T) {
	p := byCommand(t).due().on(shown(1)).due().expired().on(PeerGone{member(1)}).due()
	p.says(p.logged, ": seat 3 did not take part")
	p = byCommand(t).expired().due()
	p.says(p.logged, ": seats 1, 3 did not take part")
}

func TestWhatAFirstNodeSays(t *testing.T) {
	p := byCommand(t).opening()
	p.on(PeerRestarted{Seat: 3}).on(PeerRestarted{Seat: 3})
	p.check(strings.Count(p.logged, "was restarted") == 1, "it logs %q", p.logged)
	p.says(p.why(), "seat 3: a node was restarted")
	p.says(p.BootstrapAdvice(), "start again with `ticketing cluster bootstrap --after-loss`")
	p.view.Open = true
	p.says(p.why(), "")

	p.says(bySuccession(t).on(PeerRestarted{Seat: 3}).why(), "`ticketing cluster refound`")
	p = byCommand(t)
	p.check(p.BootstrapAdvice() == wire.SeeStatus, "it advises %q", p.BootstrapAdvice())
	p.Route.Bootstrap.HandOver.Overrides = false
	p.says(p.restartedText(), "`ticketing cluster bootstrap`")
}

func TestWhatAFirstNodeKnowsOfEarlierLeasesAndTokens(t *testing.T) {
	before := func(change func(*restart.Marker)) option {
		k := memberMarker(oldDomain)
		k.TokenMark, k.AbsentMillis = 1<<30, 4000
		change(k)
		return withMarker(k)
	}
	known := func() option { return before(func(*restart.Marker) {}) }
	tells := func(longest, absent uint32) peer.PriorLeases {
		return peer.PriorLeases{LongestMillis: longest, AbsentMillis: absent}
	}
	noRoster := func() option { return before(func(k *restart.Marker) { k.Roster = raft.Roster{} }) }
	for name, test := range map[string]struct {
		p               *process
		prior           peer.PriorLeases
		longest         uint32 // longest is the longest lease in the marker.
		earlier         int
		coversTokenBase bool
	}{
		"the command":                  {byCommand(t), tells(7000, 0), 7000, 0, true},
		"the command over a marker":    {byCommand(t, known()), tells(30_000, 0), 30_000, 1, true},
		"a successor":                  {bySuccession(t, known()), tells(30_000, 4000), 30_000, 1, true},
		"a successor without a roster": {bySuccession(t, noRoster()), tells(0, 4000), 0, 1, true},
	} {
		p := test.p
		prior, k := p.PriorLeases(), p.proposedTo().Marker
		if prior != test.prior || k.LongestLeaseMillis != test.longest || len(k.Earlier) != test.earlier ||
			(k.TokenMark > 1<<40) != test.coversTokenBase {
			t.Errorf("%s: it tells %+v, and writes %+v", name, prior, k)
		}
	}
	own := did[Tell](byCommand(t, known()).proposedTo().written())[0].Acceptances[0]
	if !own.OtherDomain || own.TokenMark != 1<<30 {
		t.Errorf("its acceptance is %+v", own)
	}
}

func TestWhatARouteKnowsOfItsDomain(t *testing.T) {
	unlimited := func(_ *Config, r *Route) { r.Bootstrap.MaxLeaseMillis = 0 }
	for name, test := range map[string]struct {
		p        *process
		maxLease uint32
	}{
		"a successor without a limit": {bySuccession(t, unlimited), 0},
		"a rejoin":                    {rejoining(t), 30_000},
	} {
		if r := &test.p.Route; r.MaxLeaseMillis() != test.maxLease {
			t.Errorf("%s: longest lease %d", name, r.MaxLeaseMillis())
		}
	}
}
