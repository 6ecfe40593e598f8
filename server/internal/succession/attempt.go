package succession

import (
	"errors"
	"math"
	"slices"

	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

// Never is a time that does not come.
const Never = math.MaxInt64

// Time is a reading of the asker's clocks.
type Time struct {
	Mono int64 // ns
	Wall int64 // Unix ms
}

// Request is a request to the node at one address.
type Request struct {
	Seat    raft.Seat // 0 in a survey
	Addr    string
	Control *wire.ControlRequest
	Err     error // why it has failed, once it is answered
}

// Plan says how an Attempt goes on.
type Plan struct {
	// At is when it goes on, in mono ns. Never ends it.
	At int64
	// HandOver has groups of requests. The requests of a group are sent side by side, and the next group follows when
	// all of them have succeeded. Without groups, the attempt goes on with a survey.
	HandOver [][]*Request
}

// Attempt is the sequence "survey, confirm, hand over" of a refounding or a bootstrap. It is at one of three steps:
//
//	step          ends when                                       the next plan comes from
//	pausing       Begin is called, at the Deadline                -
//	surveying     every address that the answers name was asked   Surveyed
//	handing over  a group has failed, or the last has succeeded   HandedOver
//
// Its driver sends the requests that Begin and Answered return, and gives each outcome to Answered once.
type Attempt struct {
	Peers       []string // that a survey asks beside the seats of the newest roster
	Surveyed    func(now Time, complete *Survey) Plan
	HandedOver  func(now Time, sent []*Request) Plan
	Interrupted bool // is set by a driver that has run out of time, so that its last survey may lack answers

	plan    Plan
	survey  *Survey    // that is under way; nil: none is
	sent    []*Request // of the hand-over that is under way
	awaited int        // how many requests have no outcome yet
}

// Deadline returns when Begin is due, in mono ns. It is Never unless the attempt pauses.
func (a *Attempt) Deadline() int64 {
	if a.awaited > 0 {
		return Never
	}
	return a.plan.At
}

// IsOver reports whether the attempt has ended.
func (a *Attempt) IsOver() bool { return a.plan.At == Never }

// IsHandingOver reports whether a hand-over is under way.
func (a *Attempt) IsHandingOver() bool { return a.sent != nil }

// Begin ends a pause, and returns the requests to send.
func (a *Attempt) Begin(now Time) []*Request {
	if a.plan.HandOver == nil {
		a.survey = &Survey{began: now.Mono}
	}
	return a.advance(now)
}

// Answered takes the reply to r, or the error in its place, and returns the requests to send next. older says that the
// node runs a version without surveys.
func (a *Attempt) Answered(now Time, r *Request, reply *wire.ControlReply, err error, older bool) []*Request {
	switch {
	case a.survey != nil:
		a.survey.Add(r.Addr, reply, err, older, now.Wall)
	case err == nil && reply.Code != wire.ControlDone:
		r.Err = errors.New(reply.Text)
	default:
		r.Err = err
	}
	if a.awaited--; a.awaited > 0 {
		return nil
	}
	return a.advance(now)
}

// advance takes the next step when no answer is awaited.
func (a *Attempt) advance(now Time) (requests []*Request) {
	if survey := a.survey; survey != nil {
		for _, addr := range survey.Unasked(a.Peers) {
			requests = append(requests, &Request{Addr: addr, Control: &wire.ControlRequest{Kind: wire.ControlSurvey}})
		}
		if a.awaited = len(requests); a.awaited > 0 {
			return requests
		}
		a.survey, a.plan = nil, a.Surveyed(now, survey)
	}
	if len(a.plan.HandOver) > 0 && len(Failed(a.sent)) == 0 {
		requests, a.plan.HandOver = a.plan.HandOver[0], a.plan.HandOver[1:]
		a.sent, a.awaited = append(a.sent, requests...), len(requests)
	} else if a.sent != nil {
		a.plan, a.sent = a.HandedOver(now, a.sent), nil
	}
	return requests
}

// Failed returns those of the requests that have failed.
func Failed(sent []*Request) []*Request {
	return slices.DeleteFunc(slices.Clone(sent), func(r *Request) bool { return r.Err == nil })
}

// Problems returns the errors of the requests as one. It is nil if none has failed.
func Problems(sent []*Request) (all error) {
	for _, r := range sent {
		all = errors.Join(all, r.Err)
	}
	return all
}
