package succession

import (
	"slices"
	"time"

	"ticketing.internal/raft"
)

const (
	// confirmPause is the least time between the two surveys that must agree.
	confirmPause = 5 * time.Second
	// turnPause is how much longer a founder waits for each founder in a lower seat.
	turnPause = 5 * time.Second
	// SurveyPause is the usual time between the beginnings of two surveys of a node without a leader.
	SurveyPause = 2 * time.Second
	// leastPause is the least time between the end of a survey and the next one.
	leastPause = 100 * time.Millisecond
)

// Trigger decides when a node founds a successor without an operator. The zero value has seen no survey. All times are
// mono ns.
//
// The founder in the lowest seat goes first. It may not reach the others, so with a marked roster each of them tries
// in its turn.
type Trigger struct {
	past      []pastSurvey // since the last obstacle that does not pass by itself, oldest first
	confirmed bool         // the last survey had no obstacle, and agreed with an earlier one
	since     int64        // when that began
	founders  SeatSet      // of the last survey; none if that had an obstacle
}

type pastSurvey struct {
	*Survey
	at int64 // when it began
}

// Judge takes a complete survey by the process self, and its obstacle. It reports whether that process is to found the
// successor now, and else when it should survey again.
//
// The seats that answer do so at once, and the rest of a survey waits for the silent ones. So all pauses count from
// began, the beginning of the survey.
func (t *Trigger) Judge(s *Survey, obstacle *Obstacle, self raft.Member, began, now int64) (found bool, next int64) {
	next = max(began+int64(SurveyPause), now+int64(leastPause))
	if obstacle != nil && !obstacle.Passes {
		*t = Trigger{}
		return false, next
	}
	droppedOut := t.founders &^ s.candidates()
	if t.founders = 0; obstacle == nil {
		t.founders = s.Founders()
	}
	t.past = append(t.past, pastSurvey{s, began})
	for len(t.past) > 1 && began-t.past[1].at >= int64(confirmPause) {
		t.past = t.past[1:]
	}
	earlier := t.past[0]
	if due := earlier.at + int64(confirmPause); began < due {
		if due <= next+(now-began) { // Another survey would still be under way then.
			next = max(due, now)
		}
		return false, next
	}
	if obstacle != nil || !s.Confirms(earlier.Survey) || !s.IsAutomatic() {
		t.confirmed = false
		return false, next
	}
	t.founders = s.Founders() // Confirms has left out the seats that have just restarted.
	if !t.confirmed {
		t.confirmed, t.since = true, now
	}
	if droppedOut != 0 { // It may have taken a credential, which is on its way to the other founders.
		return false, next
	}
	turn := slices.IndexFunc(s.founderReports(), func(r *Report) bool { return r.Self == self })
	if turn < 0 || turn > 0 && !s.Roster().Marked {
		return false, next
	}
	due := t.since + int64(turn)*int64(turnPause)
	return now >= due, min(next, due)
}

// IsAutomatic reports whether all founders refound without an operator. The survey has no obstacle.
func (s *Survey) IsAutomatic() bool {
	return !slices.ContainsFunc(s.founderReports(), func(r *Report) bool { return !r.Automatic })
}

// founderReports returns the reports of the founders, in the order of their seats.
func (s *Survey) founderReports() (reports []*Report) {
	for _, seat := range s.Founders().Seats() {
		reports = append(reports, s.At(s.Roster().Seats[seat-1].PeerAddr).Report)
	}
	return reports
}
