package recovery

import (
	"errors"
	"fmt"
	"math"

	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

// Never is a time that does not come.
const Never = math.MaxInt64

// ErrRejected says that a node has rejected a request, which had no effect.
var ErrRejected = errors.New("rejected")

// Time is a reading of the asker's clocks.
type Time struct {
	Mono int64 // Mono is in ns.
	Wall int64 // Wall is in Unix ms.
}

// Request is a request to the node at one address.
type Request struct {
	Seat    raft.Seat // Seat is 0 in a survey.
	Addr    string
	Control *wire.ControlRequest
}

// Plan says how an Attempt goes on.
type Plan struct {
	// At is when it goes on, in mono ns. Never ends it.
	At int64
	// HandOver has groups of requests. The requests of a group are sent side by side, and the next group follows when
	// all of them have succeeded. Without groups, the attempt goes on with a survey.
	HandOver [][]*Request
	// Err says why it has ended without success, or why the hand-over has failed. A hand-over whose credential could
	// not be made has failed from the start.
	Err error
	// Taken and Failed are the seats whose requests of the hand-over have succeeded or failed so far.
	Taken, Failed SeatSet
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
	Plan

	Peers       []string // A survey asks these addresses and the seats of the newest roster.
	Surveyed    func(now Time, complete *Survey) Plan
	HandedOver  func(now Time) Plan // HandedOver finds the outcome in Plan.
	Interrupted bool                // The driver has run out of time, so the last survey may lack answers.

	survey  *Survey // survey is nil unless a survey is under way.
	awaited int     // awaited counts the requests that have no outcome yet.
}

// Deadline returns when Begin is due, in mono ns. It is Never unless the attempt pauses.
func (a *Attempt) Deadline() int64 {
	if a.awaited > 0 {
		return Never
	}
	return a.At
}

// IsOver reports whether the attempt has ended.
func (a *Attempt) IsOver() bool { return a.At == Never }

// IsHandingOver reports whether a hand-over is under way. During its last group, HandOver is empty but not nil.
func (a *Attempt) IsHandingOver() bool { return a.HandOver != nil }

// Begin ends a pause, and returns the requests to send.
func (a *Attempt) Begin(now Time) []*Request {
	if !a.IsHandingOver() {
		a.survey = &Survey{began: now.Mono}
	}
	return a.advance(now)
}

// Answered takes the reply to r, or the error in its place, and returns the requests to send next.
func (a *Attempt) Answered(now Time, r *Request, reply *wire.ControlReply, err error) []*Request {
	switch {
	case a.survey != nil:
		a.survey.Add(r.Addr, reply, err, now.Wall)
	case err != nil:
		a.fail(r, fmt.Errorf("seat %d: %w", r.Seat, err))
	case reply.Code != wire.ControlDone:
		a.fail(r, fmt.Errorf("%w: seat %d (%s) %s", ErrRejected, r.Seat, r.Addr, reply.Text))
	default:
		a.Taken |= SetOf(r.Seat)
	}
	if a.awaited--; a.awaited > 0 {
		return nil
	}
	return a.advance(now)
}

func (a *Attempt) fail(r *Request, err error) {
	a.Failed |= SetOf(r.Seat)
	a.Err = errors.Join(a.Err, err)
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
		a.survey, a.Plan = nil, a.Surveyed(now, survey)
	}
	if len(a.HandOver) > 0 && a.Err == nil {
		requests, a.HandOver = a.HandOver[0], a.HandOver[1:]
		a.awaited = len(requests)
	} else if a.IsHandingOver() {
		a.Plan = a.HandedOver(now)
	}
	return requests
}
