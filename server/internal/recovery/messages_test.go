package recovery

import (
	"slices"
	"strings"
	"testing"
)

func TestBootstrapSaysWhyASeatRestarts(t *testing.T) {
	for startOver, want := range map[bool]string{
		false: "seat 1 (n1:5325) has been in another cluster, and restarts",
		true:  "seat 1 (n1:5325) leaves the old cluster, and restarts",
	} {
		var said []string
		b := &Bootstrap{StartOver: startOver, Progress: func(line string) { said = append(said, line) }}
		b.Peers, b.Verdict.Step = allSeats, Restart
		b.Taken = surveyOfSeats(seatsOf("lll")).Without(0)
		b.handedOver(Time{})
		if !slices.Contains(said, want) {
			t.Errorf("want %q in %q", want, said)
		}
	}
}

func TestInterruptedBootstrapSaysToRunItAgain(t *testing.T) {
	b := &Bootstrap{Denial: func(*Survey) error { return nil }}
	b.Peers, b.Interrupted = allSeats, true
	err := b.surveyed(Time{}, surveyOfSeats(seatsOf("eee"))).Err
	if err == nil || !strings.Contains(err.Error(), "run this command again") {
		t.Errorf("the error is %v", err)
	}
}

func TestRefusalsSayWhy(t *testing.T) {
	mistyped := seatsOf("eel")
	leadsElsewhere(mistyped[2])
	serving := seatsOf("lll")
	serving[0].HearsLeader = true
	alone := surveyOfSeats([]*Report{nil, nil, restartedMarked(3)[3]})
	tooFew := alone.Obstacle()
	wiped := seatsOf("e")[0].Refusal(serving[0].Roster)
	for want, said := range map[string]string{
		"correct the list of nodes":       judge(new(Bootstrap), mistyped).Why,
		"the cluster is not lost":         surveyOfSeats(serving).signOfLife().Why,
		"2 of its 3 seats must take part": tooFew.Why,

		"has another state directory than the cluster had in this seat": wiped,
	} {
		if !strings.Contains(said, want) {
			t.Errorf("want %q in %q", want, said)
		}
	}
}
