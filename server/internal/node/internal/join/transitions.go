package join

// Sets of phases.
const (
	stay     Phase = 0
	anyPhase       = Ended<<1 - 1
	active         = anyPhase &^ (Leaving | Ended)
	first          = Founding | Opening
	// excluded is where a process goes when its domain has no place for it: it waits for another place, or restarts.
	excluded = Seeking | Ended
)

// transition is a row of the table.
type transition struct {
	from, to Phase
	take     func(*Machine, Event) bool // take handles the event, and reports false if it is of another type.
}

func on[E Event](from Phase, handle func(*Machine, E), to Phase) transition {
	take := func(m *Machine, e Event) bool {
		typed, ok := e.(E)
		if ok {
			handle(m, typed)
		}
		return ok
	}
	return transition{from: from, to: to, take: take}
}

// transitions returns the table. A row says in which phases an event counts, what handles it, and to which phases that
// may lead. The machine can always stay in its phase, and it panics at a transition that its row does not have.
func transitions() []transition {
	return []transition{
		on[Due](Seeking, (*Machine).beginRound, stay),

		// Taking a seat.
		on[Started](Seeking, (*Machine).startSeeking, Seeking),
		on[Answered](Seeking, (*Machine).seekAnswered, Seeking|Preparing|Reserving),
		on[Answered](Preparing, (*Machine).prepareAnswered, Seeking|Reserving),
		on[Written](Reserving, (*Machine).lookAgain, stay),
		on[Answered](Reserving, (*Machine).lookAnswered, Claiming|Rejoining),
		on[Answered](Claiming, (*Machine).claimAnswered, Admitted|Rejoining),

		// Rejoin.
		on[Started](Rejoining, (*Machine).startRejoining, Rejoining),
		on[Written](Rejoining, (*Machine).askToRejoin, stay),
		on[Due](Rejoining, (*Machine).beginRejoinRound, excluded),
		on[ownAddressAnswered](Rejoining|first, (*Machine).checkOwnAddress, stay),
		on[Answered](Rejoining, (*Machine).rejoinAnswered, Admitted|excluded),
		on[Written](Admitted, (*Machine).becomeLearner, Member),

		// The bootstrap of a new domain, or of a successor.
		on[Started](Founding, (*Machine).startFounding, stay),
		on[Proposed](Founding, (*Machine).proposed, stay),
		on[Written](Founding, (*Machine).acceptanceWritten, Opening|excluded),
		on[Due](Founding, (*Machine).foundingDue, Opening|excluded),
		on[Due](Opening, (*Machine).openingDue, Member|excluded),
		on[Connected](first, (*Machine).connected, stay),
		on[PeerShown](first, (*Machine).peerShown, stay),
		on[PeerGone](first, (*Machine).peerGone, stay),
		on[PeerRestarted](first, (*Machine).peerRestarted, stay),
		on[Accepted](first, (*Machine).accepted, stay),

		// Offers of a new domain.
		on[BootstrapOffered](anyPhase, (*Machine).bootstrapOffered, Founding),
		on[SuccessorOffered](anyPhase, (*Machine).successorOffered, Leaving),
		on[RestartAsked](anyPhase, (*Machine).restartAsked, Leaving),
		on[Written](Leaving, (*Machine).promiseWritten, stay),
		on[Due](Leaving, (*Machine).leave, Ended),

		// The domain has no place for this process, or the process stops.
		on[Surveyed](active, (*Machine).surveyed, Rejoining|excluded),
		on[Refused](active, (*Machine).refused, excluded),
		on[Retired](active, (*Machine).retired, excluded),
		on[Stopped](anyPhase, (*Machine).stopped, Ended),
	}
}
