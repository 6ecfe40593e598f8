package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
)

const (
	// openingGrace is how long beyond the wait a bootstrap may take that has begun: two surveys, and the opening.
	openingGrace = 2*surveyLimit + ConfirmPause + OpeningLimit
	// retryPause is the time until the next survey while something stands in the way.
	retryPause = 250 * time.Millisecond
	// silencePatience is how long a seat may be silent before the operator is told to act. A restart takes less.
	silencePatience = 10 * time.Second
)

// Bootstrap is the Attempt of `ticketing cluster bootstrap`. It follows the verdicts until a cluster runs, or until its
// time is up. Set the first two groups of fields, and then call Start.
type Bootstrap struct {
	MaxLeaseMillis uint32 // MaxLeaseMillis is the longest lease of the new cluster, or 0 for the default.
	TokenFloor     uint64 // All fencing tokens of the new cluster are above TokenFloor.
	NoPause        bool   // The operator states that there was no earlier cluster.
	AfterLoss      bool   // The operator states that the cluster whose state the seats have runs nowhere else.
	StartOver      bool   // The cluster that the seats are in is to end, even if it runs.

	// InTest is for nodes that the caller has just started in its own process. One survey is enough for those.
	InTest bool

	Until     int64 // The wait for the seats ends at this time, in monotonic ns.
	Secrets   *auth.ClusterSecrets
	NewDomain func() raft.Domain // NewDomain returns 16 random bytes.
	Progress  func(string)       // Progress is told each reason to wait, and each step.
	// Denial returns the error of a seat that has denied access. Waiting will not help then.
	Denial func(*Survey) error

	Attempt
	Survey      *Survey
	Verdict     Verdict
	Credential  *auth.BootstrapCredential // Credential is the last one that was handed out, or nil.
	StateIn     raft.Seat                 // StateIn is the first seat that had a state file then, or 0.
	PauseMillis uint32                    // The new cluster grants nothing for this long after it has opened.
	Acted       bool                      // A process has been asked to restart, or to take a credential.

	toConfirm Step  // toConfirm is the step of the last survey. It is 0 once it has been acted on.
	opening   bool  // All seats have taken the credential.
	stepSince int64 // Each survey since this time, in monotonic ns, has come to the same step.
}

// ErrSilentSeat is the Err of a Bootstrap whose Verdict names a seat that does not answer.
var ErrSilentSeat = errors.New("a seat does not answer")

// Start returns the attempt to drive. peers are the peer addresses of all seats, in their order.
func (b *Bootstrap) Start(peers []string) *Attempt {
	b.Attempt = Attempt{Peers: peers, Surveyed: b.surveyed, HandedOver: b.handedOver}
	return &b.Attempt
}

// HasFounded reports whether domain is that of the last credential that was handed out.
func (b *Bootstrap) HasFounded(domain raft.Domain) bool {
	return b.Credential != nil && b.Credential.Domain == domain
}

func (b *Bootstrap) surveyed(now Time, s *Survey) Plan {
	v, earlier := b.judge(s), b.Survey
	repeated := v.Step == b.toConfirm
	b.Survey, b.Verdict, b.toConfirm = s, v, v.Step
	if !repeated {
		b.stepSince = now.Mono
	}
	restarted := func(addr string) bool { return !sameProcess(s.At(addr).Report, earlier.At(addr).Report) }
	switch denial := b.Denial(s); {
	case v.Step == Runs:
		return Plan{At: Never}
	case b.Interrupted:
		return Plan{At: Never, Err: errors.New("interrupted: run this command again")}
	case denial != nil:
		return Plan{At: Never, Err: denial}
	case v.Step == Refuse:
		return Plan{At: Never, Err: errors.New(v.Why)}
	case v.Step == Silent:
		why := v.Why
		if now.Mono-b.stepSince < int64(silencePatience) {
			why, _, _ = strings.Cut(why, ": ") // The advice follows the colon.
		}
		b.Progress("waiting: " + why)
		return b.retry(now, retryPause, ErrSilentSeat)
	case v.Step == Wait:
		if !b.opening {
			b.Progress("waiting: " + v.Why)
		}
		return b.retry(now, retryPause, errors.New(v.Why))
	case !b.InTest && (!repeated || slices.ContainsFunc(b.Peers, restarted)):
		b.opening = false
		const why = "the answers of the nodes kept changing: run this command again when all nodes stay up"
		return b.retry(now, ConfirmPause, errors.New(why))
	}
	b.toConfirm, b.Acted = 0, true
	if v.Step == Restart {
		return b.restarts(s)
	}
	return b.found(s, b.NewDomain(), now.Wall)
}

func (b *Bootstrap) handedOver(now Time) Plan {
	why := "has been in another cluster"
	if b.StartOver {
		why = "leaves the old cluster"
	}
	for _, seat := range b.Taken.Seats() {
		if b.Verdict.Step == Restart {
			b.Progress(fmt.Sprintf("seat %d (%s) %s, and restarts", seat, b.Peers[seat-1], why))
		}
	}
	if err := b.Err; err != nil {
		b.Progress("this attempt has failed: " + err.Error())
		return b.retry(now, retryPause, err)
	}
	if b.Verdict.Step == Start {
		b.opening = true
		b.Progress("all nodes have answered, and are starting the new cluster")
	}
	return b.retry(now, retryPause, errors.New("the new cluster has not opened yet: run this command again"))
}

// retry plans the next survey. If the time is up, it ends the run with err instead.
func (b *Bootstrap) retry(now Time, pause time.Duration, err error) Plan {
	until := b.Until
	if b.Acted || b.Verdict.Step == Start || b.Verdict.Step == Restart {
		until += int64(openingGrace)
	}
	if now.Mono >= until {
		return Plan{At: Never, Err: err}
	}
	if b.InTest {
		pause = 5 * time.Millisecond
	}
	return Plan{At: now.Mono + int64(pause)}
}
