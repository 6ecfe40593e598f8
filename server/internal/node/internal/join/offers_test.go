package join

import (
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/restart"
)

// refusal returns the one reply to an offer.
func (p *process) refusal() string {
	p.t.Helper()
	replies := did[Reply](p)
	p.check(len(replies) == 1, "it replies %v", replies)
	return replies[0].Refusal
}

func TestBootstrapIsOffered(t *testing.T) {
	failingDisk := func(p *process) *process { p.view.DiskFailing = true; return p }
	stopped := func(p *process) *process { p.view.Running = false; return p }
	for name, test := range map[string]struct {
		p       *process
		refusal string
	}{
		"to an empty node":              {seeking(t), ""},
		"to a restarted node":           {rejoining(t).written(), ""},
		"while the marker is written":   {rejoining(t), "is writing its state file"},
		"while an admission is written": {admitted(t), "is writing its state file"},
		"while it takes its seat":       {claiming(t), "is taking its seat"},
		"after its admission by a join": {claiming(t).answer(done()), "is taking its seat"},
		"to a member":                   {inRaft(t), "takes part in another cluster"},
		"to a first node":               {byCommand(t), "takes part in another cluster"},
		"with a failing disk":           {failingDisk(seeking(t)), "repair its disk"},
		"to a process that stops":       {stopped(seeking(t)), "is about to end"},
		"to a copy":                     {copied(t), "a copy"},
	} {
		t.Run(name, func(t *testing.T) {
			p, before := test.p, test.p.Phase()
			p.t = t
			p.says(p.on(BootstrapOffered(p.offer(p.handedCredential()))).refusal(), test.refusal)
			p.check(test.refusal == "" && p.Phase() == Founding || p.Phase() == before, "the refusal has an effect")
		})
	}
}

func TestOfferThatCannotBeRead(t *testing.T) {
	p := rejoining(t).written()
	p.says(p.on(BootstrapOffered(p.offer(nil))).refusal(), "cannot read the credential")
	p.says(p.on(SuccessorOffered(p.offer(nil))).refusal(), "cannot read the credential")
}

func TestOfferIsReadWithTheReloadedSecrets(t *testing.T) {
	p := seeking(t)
	offer, before := BootstrapOffered(p.offer(p.handedCredential())), p.cfg.Secrets
	other, _ := auth.NewClusterSecrets([]byte("the secret before the reload"))
	p.UseSecrets(other)
	p.says(p.on(offer).refusal(), "another cluster secret")
	p.UseSecrets(before)
	p.check(p.on(offer).refusal() == "", "the credential is refused")
}

func TestRestartIsAsked(t *testing.T) {
	p := inRaft(t)
	other := p.offer(nil)
	other.Request.Self.Incarnation = member(9).Incarnation
	p.says(p.on(RestartAsked(other)).expect(Member).refusal(), "has restarted since it was asked")

	p.view.HearsLeader = true
	p.says(p.on(RestartAsked(p.offer(nil))).expect(Member).refusal(), "knows a leader")

	p.view.HearsLeader = false
	p.says(p.on(RestartAsked(p.offer(nil))).expect(Leaving).refusal(), "")
	p.says(p.report().Busy, "is about to end")
	p.due().comesTo(restarts)
}

// The request to restart must not end the process before the successor's credential is on its disk.
func TestSuccessorIsWrittenBeforeTheProcessEnds(t *testing.T) {
	p := rejoining(t).written().pass(3 * time.Second)
	p.on(SuccessorOffered(p.offer(successorCredential()))).expect(Leaving)
	p.check(len(did[Reply](p)) == 0, "it answers before the write")
	p.check(p.Marker.AbsentMillis == 3000, "it was absent for %d ms", p.Marker.AbsentMillis)
	p.on(RestartAsked(p.offer(nil)))
	p.says(p.written().refusal(), "")
	p.due().comesTo(restarts)
}

func TestWhatASuccessorChangesInTheMarker(t *testing.T) {
	p := inRaft(t).pass(3 * time.Second)
	p.on(SuccessorOffered(p.offer(successorCredential()))).expect(Leaving)
	p.check(p.Marker.AbsentMillis == 0, "a member counts as absent")
	p.check(p.Marker.LongestLeaseMillis == 30_000, "it forgets its longest lease")

	p = rejoining(t, withMarker(firstMarker(ownDomain))).written()
	p.on(SuccessorOffered(p.offer(successorCredential())))
	p.check(p.HasRoster(), "it does not adopt the roster")
}

func TestSuccessorIsRefused(t *testing.T) {
	for refusal, change := range map[string]func(*process, *auth.BootstrapCredential){
		"knows a leader":          func(p *process, _ *auth.BootstrapCredential) { p.view.HearsLeader = true },
		"repair its disk":         func(p *process, _ *auth.BootstrapCredential) { p.view.DiskFailing = true },
		"another state directory": func(_ *process, c *auth.BootstrapCredential) { c.Homes[1][0]++ },
		"has already been in":     func(_ *process, c *auth.BootstrapCredential) { c.Domain = ownDomain },
		"already been in that": func(p *process, _ *auth.BootstrapCredential) {
			p.Marker.Earlier = []raft.Domain{offeredDomain}
		},
		"finds the credential valid": func(p *process, _ *auth.BootstrapCredential) { p.expired() },
		"and its clock says":         func(p *process, _ *auth.BootstrapCredential) { p.pass(-time.Hour) },
	} {
		t.Run(refusal, func(t *testing.T) {
			p, c := rejoining(t).written(), successorCredential()
			change(p, c)
			p.says(p.on(SuccessorOffered(p.offer(c))).expect(Rejoining).refusal(), refusal)
		})
	}
	p := rejoining(t).written()
	offer := p.offer(successorCredential())
	offer.Request.Credential = strings.Repeat("x", restart.MaxSuccessor+1)
	p.says(p.refusalToFound(SuccessorOffered(offer), successorCredential()), "has no room")
	offer.Request.Self.Incarnation = member(9).Incarnation
	p.says(p.refusalToFound(SuccessorOffered(offer), successorCredential()), "has restarted since it was asked")
}
