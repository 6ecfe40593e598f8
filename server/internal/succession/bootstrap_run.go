package succession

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

// BootstrapRun is the Attempt of `ticketing cluster bootstrap`. It follows the verdicts until a cluster runs, or until
// its time is up. Set the first group of fields, and then call Start.
type BootstrapRun struct {
	Order     Bootstrap
	Until     int64 // mono ns up to which it waits for the seats
	Secrets   *auth.ClusterSecrets
	NewDomain func() raft.Domain  // returns 16 random bytes
	Progress  func(string)        // is told each reason to wait, and each step
	Denial    func(*Survey) error // returns the error of a seat that has denied access, which no waiting mends

	Attempt
	Survey   *Survey   // the last one
	Verdict  Verdict   // about that survey
	Founding *Founding // the last cluster whose credential was handed out; nil: none was
	Acted    bool      // a process has been asked to restart, or to take a credential
	Err      error     // why it has ended without a cluster

	earlier     Verdict // that the next one must confirm
	opening     bool    // all seats have taken the credential
	silentSince int64   // mono ns since which each survey has had a silent seat
}

// ErrSilentSeat is the Err of a BootstrapRun whose Verdict names a seat that does not answer.
var ErrSilentSeat = errors.New("a seat does not answer")

// Start returns the attempt to drive.
func (r *BootstrapRun) Start() *Attempt {
	r.Attempt = Attempt{Peers: r.Order.Peers, Surveyed: r.surveyed, HandedOver: r.handedOver}
	return &r.Attempt
}

func (r *BootstrapRun) surveyed(now Time, s *Survey) Plan {
	v, earlier := r.Order.Judge(s), r.earlier
	r.Survey, r.Verdict, r.earlier = s, v, v
	if earlier.Step != Silent || v.Step != Silent {
		r.silentSince = now.Mono
	}
	switch denial := r.Denial(s); {
	case v.Step == Runs:
		return r.end(nil)
	case r.Interrupted:
		return r.end(errors.New("interrupted: run this command again"))
	case denial != nil:
		return r.end(denial)
	case v.Step == Refuse:
		return r.end(errors.New(v.Why))
	case v.Step == Silent:
		why := v.Why
		if now.Mono-r.silentSince < int64(silencePatience) {
			why, _, _ = strings.Cut(why, ": ") // The advice follows the colon.
		}
		r.Progress("waiting: " + why)
		return r.retry(now, retryPause, ErrSilentSeat)
	case v.Step == Wait:
		if !r.opening {
			r.Progress("waiting: " + v.Why)
		}
		return r.retry(now, retryPause, errors.New(v.Why))
	case !v.Confirms(&earlier):
		r.opening = false
		const why = "the answers of the nodes kept changing: run this command again when all nodes stay up"
		return r.retry(now, ConfirmPause, errors.New(why))
	}
	r.earlier, r.Acted = Verdict{}, true
	if v.Step == Restart {
		return Plan{HandOver: [][]*Request{r.Order.Restarts(&v)}}
	}
	founding, err := r.Order.Found(&v, r.Secrets, r.NewDomain(), now.Wall)
	if err != nil {
		return r.failed(now, err)
	}
	r.Founding = founding
	return Plan{HandOver: slices.Collect(slices.Chunk(founding.Requests, 1))} // A node answers before it writes.
}

func (r *BootstrapRun) handedOver(now Time, sent []*Request) Plan {
	why := "has been in another cluster"
	if r.Order.StartOver {
		why = "leaves the old cluster"
	}
	for _, request := range slices.Backward(sent) {
		if r.Verdict.Step == Restart && request.Err == nil {
			r.Progress(fmt.Sprintf("seat %d (%s) %s, and restarts", request.Seat, request.Addr, why))
		}
	}
	if err := Problems(sent); err != nil {
		return r.failed(now, err)
	}
	if r.Verdict.Step == Start {
		r.opening = true
		r.Progress(fmt.Sprintf("all seats have taken the credential of domain %x", r.Founding.Domain))
	}
	return r.retry(now, retryPause, errors.New("the new cluster has not opened yet: run this command again"))
}

func (r *BootstrapRun) failed(now Time, err error) Plan {
	r.Progress("this attempt has failed: " + err.Error())
	return r.retry(now, retryPause, err)
}

// retry plans the next survey. If the time is up, it ends the run with err instead.
func (r *BootstrapRun) retry(now Time, pause time.Duration, err error) Plan {
	until := r.Until
	if r.Acted || r.Verdict.Step == Start || r.Verdict.Step == Restart {
		until += int64(openingGrace)
	}
	if now.Mono >= until {
		return r.end(err)
	}
	return Plan{At: now.Mono + int64(pause)}
}

func (r *BootstrapRun) end(err error) Plan {
	r.Err = err
	return Plan{At: Never}
}
