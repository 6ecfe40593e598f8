package join

import (
	"fmt"
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/peer"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

func refusedFor(reason raft.Refusal) error {
	return &peer.ProvedRefusal{Refusal: peer.Refusal{Reason: reason}}
}

func TestRejoinIsAnswered(t *testing.T) {
	unopened := func() option { return withMarker(firstMarker(ownDomain)) }
	asks := func(options ...option) *process { return rejoining(t, options...).written().due() }
	asks().answer(rejected(raft.ReasonIncarnationKnown)).comesTo(restarts)
	asks().answer(rejected(raft.ReasonSeatTaken)).comesTo(waitsAnew)
	asks().fails(refusedFor(raft.RefuseRetired)).comesTo(waitsAnew)
	asks().answer(rejected(raft.ReasonBurned)).comesTo(stays) // Its roster is needed for the next attempt.
	p := asks(unopened()).answer(rejected(raft.ReasonBurned))
	p.says(p.logged, "did not form")
}

func TestRejoinEndsOnlyIfItsDomainHasNeverOpened(t *testing.T) {
	type round func(*process)
	denies := func(p *process) { p.answer(notLeader("")) }
	closed := func(p *process) { p.fails(peer.ErrPortClosed) }
	silent := func(p *process) { p.fails(errSilent) }
	knows := func(p *process) {
		p.answer(&wire.ControlReply{Code: wire.ControlNotLeader, Reason: uint8(raft.ReasonAlreadyOpen)})
	}
	for name, test := range map[string]struct {
		early, late []round // These are the answers before the credential's end, and long after it.
		want        outcome
	}{
		"both others say so":    {nil, []round{denies, denies}, waitsAnew},
		"one has ended":         {nil, []round{denies, closed}, waitsAnew},
		"one is silent":         {nil, []round{denies, silent, silent, closed}, stays},
		"nobody runs":           {nil, []round{closed, closed}, stays},
		"both have ended since": {[]round{denies, silent}, []round{closed, closed}, waitsAnew},
		"one has seen it open":  {[]round{knows, denies}, []round{denies, denies}, stays},
	} {
		t.Run(name, func(t *testing.T) {
			p := rejoining(t, withMarker(firstMarker(ownDomain))).written()
			play := func(answers []round) {
				for i, answer := range answers {
					if i%2 == 0 {
						p.due()
					}
					answer(p)
				}
			}
			play(test.early)
			p.expired()
			play(test.late)
			p.comesTo(test.want)
		})
	}
	rejoining(t).written().expired().due().answer(notLeader("")).answer(notLeader("")).comesTo(stays)
	p := rejoining(t, withMarker(firstMarker(ownDomain))).written()
	p.view.Now.Wall = credentialEnd + 1000 // Its grace has only begun.
	p.due().answer(notLeader("")).answer(notLeader("")).comesTo(stays)
	p = seeking(t, withMarker(firstMarker(ownDomain)))
	p.expired().due().answer(notLeader("")).answer(notLeader("")).comesTo(stays)
}

func TestWhomARoundAsks(t *testing.T) {
	const moved = "n4:5325"
	p := rejoining(t).written().due()
	first := p.asked[0].Addr
	p.answer(notLeader(first))
	p.check(p.asked[0].Addr != first && p.asked[0].Addr != "", "it asks %q after %s", p.asked[0].Addr, first)
	p.answer(notLeader(moved))
	p.check(p.asked[0].Addr == moved, "it does not follow to the leader")
	p.answer(rejected(raft.ReasonStillHeard)).due()
	p.check(p.asked[len(p.asked)-1].Addr == moved, "it does not ask the leader first")
	p.answer(rejected(raft.ReasonStillHeard))
	p.check(len(did[Query](p)) == 0, "it asks others after the leader")

	p = rejoining(t).written().due().answer(notLeader(""))
	p.check(p.asked[0].Addr != "", "it asks nobody's address")

	p = rejoining(t).written().due()
	for i := 0; len(p.asked) > 0; i++ {
		p.check(i < 3+MostRedirects, "it follows redirects without end")
		p.answer(notLeader(fmt.Sprintf("far%d:5325", i)))
	}
}

func TestWhyARejoinWaits(t *testing.T) {
	p := rejoining(t).written().due().fails(errSilent)
	p.says(p.why(), errSilent.Error())
	p.answer(notLeader("")).due()
	p.check(p.Waiting(p.view).Code == nodestatus.NotReadyJoiningNoLeader, "it says %v", p.Waiting(p.view))
	p.check(len(did[NotAdmitted](p.answer(notLeader("n4:5325")))) == 1, "a redirect is not logged")
	p.check(p.Waiting(p.view).Code == nodestatus.NotReadyJoining, "it says %v", p.Waiting(p.view))
	p.answer(&wire.ControlReply{Code: wire.ControlUnavailable, Text: "raft: busy"})
	p.fails(errSilent)
	p.says(p.why(), "admitted: busy")
	p.due().answer(done())
	p.check(len(did[NotAdmitted](p)) == 0, "an admission is logged as a refusal")
	p.says(p.written().why(), "")
	p.view.Running = false // It has left its Raft, and must not look ready.
	p.says(p.why(), "rejoin")
}

// Each phase waits for its own query and its own write.
func TestLateEventsChangeNothing(t *testing.T) {
	p := rejoining(t).written().due()
	p.written()
	p.check(p.actions == nil && p.Deadline() == engine.Never, "a write that nobody waits for begins a round")

	p = seeking(t).due()
	late := p.asked[0]
	p.answer(leaderStatus()).on(Answered{Query: late, Reply: done()}).expect(Preparing)
}

func TestTransitionOutsideTheTablePanics(t *testing.T) {
	p := inRaft(t).on(Stopped{})
	defer func() { p.check(recover() != nil, "an ended process becomes a member") }()
	p.become(Member)
}
