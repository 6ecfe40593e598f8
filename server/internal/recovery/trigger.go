package recovery

import (
	"cmp"
	"slices"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
)

const (
	// nodeConfirmPause is the least time between the two surveys of a node that must agree.
	nodeConfirmPause = 5 * time.Second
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
	Founders SeatSet // Founders come from the last survey. There are none if it had an obstacle.

	past []*Survey // past has the surveys since the last obstacle that does not pass by itself, oldest first.
	// Each survey since confirmedSince has had no obstacle, and has agreed with an earlier one. It is 0 otherwise.
	confirmedSince int64
}

// Judge takes a complete survey by the process self, and its obstacle. It reports whether that process is to found the
// successor now, and else when it should survey again.
//
// The seats that answer do so at once, and the rest of a survey waits for the silent ones. So all pauses count from
// the beginning of the survey.
func (t *Trigger) Judge(s *Survey, obstacle *Obstacle, self raft.Member, now int64) (found bool, next int64) {
	began := s.began
	next = max(began+int64(SurveyPause), now+int64(leastPause))
	if obstacle != nil && !obstacle.Passes {
		*t = Trigger{}
		return false, next
	}
	droppedOut := t.Founders &^ s.candidates
	if t.Founders = 0; obstacle == nil {
		t.Founders = s.foundersAmong(s.candidates)
	}
	t.past = append(t.past, s)
	for len(t.past) > 1 && began-t.past[1].began >= int64(nodeConfirmPause) {
		t.past = t.past[1:]
	}
	earlier := t.past[0]
	if due := earlier.began + int64(nodeConfirmPause); began < due {
		if due <= next+(now-began) { // Another survey would still be under way then.
			next = max(due, now)
		}
		return false, next
	}
	confirmed := s.ConfirmedFounders(earlier)
	if obstacle != nil || confirmed == 0 || !s.IsAutomatic(confirmed) {
		t.confirmedSince = 0
		return false, next
	}
	t.Founders = confirmed // These leave out the seats that have just restarted.
	t.confirmedSince = cmp.Or(t.confirmedSince, now)
	if droppedOut != 0 { // It may have taken a credential, which is on its way to the other founders.
		return false, next
	}
	turn := slices.IndexFunc(s.reportsOf(confirmed), func(r *Report) bool { return r.Self == self })
	if turn < 0 || turn > 0 && !s.Roster.Marked {
		return false, next
	}
	due := t.confirmedSince + int64(turn)*int64(turnPause)
	return now >= due, min(next, due)
}

// Found makes the credential of the successor when Judge has said so, and plans the hand-over by the process self. The
// other founders are asked side by side. That process comes last, because it ends when it has taken the credential.
// slowWrite is how long a founder's disk may take for a write; 0: the disks are quick.
func (t *Trigger) Found(
	self raft.Member, secrets *auth.ClusterSecrets, domain raft.Domain, now Time, slowWrite time.Duration,
) Plan {
	survey := t.past[len(t.past)-1]
	requests, err := survey.Found(t.Founders, secrets, domain, now.Wall, Validity+AttemptWrites*slowWrite)
	own := slices.IndexFunc(requests, func(r *Request) bool { return r.Control.Self.Incarnation == self.Incarnation })
	return Plan{HandOver: [][]*Request{slices.Concat(requests[:own], requests[own+1:]), {requests[own]}}, Err: err}
}

// IsAutomatic reports whether all of these seats, which have answered, refound without an operator.
func (s *Survey) IsAutomatic(seats SeatSet) bool {
	return !slices.ContainsFunc(s.reportsOf(seats), func(r *Report) bool { return !r.Automatic })
}

// reportsOf returns the reports of seats that have answered, in their order.
func (s *Survey) reportsOf(seats SeatSet) (reports []*Report) {
	for _, seat := range seats.Seats() {
		reports = append(reports, s.seat(seat).Report)
	}
	return reports
}
