package recovery

import (
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

const (
	// ConfirmPause is the time between the two surveys of a command that must agree.
	ConfirmPause = 2 * time.Second
	// surveyLimit is how long a node may take to answer the survey of a command.
	surveyLimit = 3 * time.Second
)

// AnswerLimit returns how long a command waits for an answer. Only a survey needs no write.
func AnswerLimit(kind wire.ControlKind) time.Duration {
	if kind == wire.ControlSurvey {
		return surveyLimit
	}
	return 15 * time.Second
}

// Refounding is the Attempt of `ticketing cluster refound`. It ends at an obstacle, or when two surveys agree. In the
// second case, Found lets it go on with the hand-over.
type Refounding struct {
	Attempt
	Survey   *Survey   // Survey is the last survey that counts.
	Obstacle *Obstacle // Obstacle says why the attempt has ended without founders.
	Founders SeatSet   // Two surveys agree on these founders, unless there is an obstacle.
}

// NewRefounding returns the attempt of an operator who knows these peer addresses.
func NewRefounding(peers []string) *Refounding {
	r := new(Refounding)
	r.Attempt = Attempt{Peers: peers, Surveyed: r.surveyed, HandedOver: r.handedOver}
	return r
}

func (r *Refounding) surveyed(now Time, s *Survey) Plan {
	earlier := r.Survey
	if earlier != nil && r.Interrupted {
		const why = "the answers of the nodes kept changing: wait until all nodes run, or give a longer --timeout"
		r.Obstacle = &Obstacle{Why: why}
	} else {
		r.Survey, r.Obstacle, r.Founders = s, s.Obstacle(), s.ConfirmedFounders(earlier)
	}
	if r.Obstacle != nil || r.Founders != 0 {
		return Plan{At: Never}
	}
	return Plan{At: now.Mono + int64(ConfirmPause)}
}

// Found plans the hand-over of a successor to the Founders. Of two commands, only one gets beyond the first seat,
// because a process takes one credential. The other seats are then asked side by side.
func (r *Refounding) Found(secrets *auth.ClusterSecrets, domain raft.Domain, now Time) {
	requests, err := r.Survey.Found(r.Founders, secrets, domain, now.Wall, Validity)
	r.Plan = Plan{HandOver: [][]*Request{requests[:1], requests[1:]}, Err: err}
}

func (r *Refounding) handedOver(Time) Plan { return Plan{At: Never, Err: r.Err, Taken: r.Taken} }
