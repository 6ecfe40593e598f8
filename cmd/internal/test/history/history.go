// Package history checks what clients asked and heard for anything that a lock server must not do. The chaos tests
// and the torture both record a History. The torture also checks it with porcupine, which this module may not import.
//
//	history.go  requests and their answers
//	answers.go  the answer that a reply or an error stands for
//	check.go    tokens, leases, releases, order and definite answers
//	tenures.go  leaders among the clients: one at a time
package history

import (
	"fmt"
	"time"
)

// Kind is what was asked.
type Kind string

// The kinds of requests.
const (
	Acquire  Kind = "acquire"
	Release  Kind = "release"
	Withdraw Kind = "withdraw"
	Recall   Kind = "recall" // of an acquire that has not been sent yet
)

// Answer is what came of it. Any other text is a reply that no server may give.
type Answer string

// The answers that a server may give.
const (
	Granted  Answer = "granted"
	TimedOut Answer = "timed out"
	Released Answer = "released"
	NotHeld  Answer = "not held"
	Gone     Answer = "gone" // released or not held: a client library may have asked more than once
	Refused  Answer = "refused"
	Unknown  Answer = "unknown"
)

// Op is one request and its answer. All times are those of one clock, which no fault touches.
type Op struct {
	Client      string // go, v1, v0, the language of a native client, or the name of a load
	Node        string `json:",omitzero"`
	Conn, Seq   int    `json:",omitzero"` // the connection, and the place in it; 0: not known
	Kind        Kind
	Key         string
	Owner       uint64        `json:",string"`
	Wait        time.Duration `json:",omitzero"`
	Lease       time.Duration `json:",omitzero"`
	Sent, Ended time.Duration // before the request left; after the answer came, or was given up
	Answer      Answer
	Token       uint64        `json:",omitzero"` // granted, or to be released
	Deadline    time.Duration `json:",omitzero"` // until when the client may rely on its grant
}

// String describes o for a report.
func (o *Op) String() string {
	return fmt.Sprintf("[%s %s of %s, %v to %v: %s, token %d]", o.Client, o.Kind, o.Key, o.Sent, o.Ended, o.Answer, o.Token)
}

// GrantID is what a release must name.
type GrantID struct{ Owner, Token uint64 }

// Grant returns the grant that o received, or that it releases.
func (o *Op) Grant() GrantID { return GrantID{o.Owner, o.Token} }

// Leap says that a server's monotonic clock was set forward, at some time within a span.
type Leap struct{ From, To, By time.Duration }

// History is one test, or one round of the torture. Its keys are its own, so it needs only two numbers of the past.
type History struct {
	Floor      uint64        // the largest token of earlier rounds
	Stragglers int           // acquires of the round before that may yet take a token
	Lost       time.Duration // when all locks began to be lost with their servers; 0: they were not
	Leaps      []Leap        // in order
	Ops        []*Op         `json:"-"`

	HiddenRetries bool // some clients do not show each of their acquires, so tokens cannot be counted

	// Strict adds three demands. Each token above Floor and up to Ceiling is accounted for, each grant arrives before
	// its deadline, and no lease ends early by the rounding to milliseconds.
	Strict  bool
	Ceiling uint64 // the last token that the servers granted; only a strict history knows it

	Tenures      []Tenure
	LeadAcquires []LeadAcquire
}

// rounding is by how much a span may be short because servers tell each other whole milliseconds.
const rounding = 2 * time.Millisecond

// earliest is when a span that a server measures may end. Only a leap makes that earlier than to.
func (h *History) earliest(from, to time.Duration) time.Duration {
	for _, l := range h.Leaps {
		if l.To >= from && l.From < to {
			to = max(l.From, to-l.By)
		}
	}
	return to - rounding
}

// mayHaveFreed reports whether a release had an effect, or may have had one.
func (h *History) mayHaveFreed(o *Op) bool {
	return o.Answer == Released || o.Answer == Gone || h.InDoubt(o)
}

// InDoubt reports whether the answer to a release says nothing of what became of the lock.
func (h *History) InDoubt(o *Op) bool {
	return o.Answer == Unknown || o.Answer == NotHeld && h.Lost != 0 && o.Ended > h.Lost
}

// HeldUntil returns for each grant until when it must stand: to the end of its lease, or until the
// first release is sent that counts.
func (h *History) HeldUntil(counts func(*Op) bool) map[GrantID]time.Duration {
	until := map[GrantID]time.Duration{}
	for _, o := range h.Ops {
		if o.Answer == Granted {
			until[o.Grant()] = h.earliest(o.Sent, o.Deadline)
			if h.Strict {
				until[o.Grant()] += rounding
			}
		}
	}
	for _, o := range h.Ops {
		if o.Kind == Release && counts(o) {
			until[o.Grant()] = min(until[o.Grant()], o.Sent)
		}
	}
	return until
}
