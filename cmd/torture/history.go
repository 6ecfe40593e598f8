package torture

import (
	"fmt"
	"time"
)

// kind is what was asked.
type kind string

const (
	acquire  kind = "acquire"
	release  kind = "release"
	withdraw kind = "withdraw"
	recall   kind = "recall" // of an acquire that has not been sent yet
)

// answer is what came of it. Any other text is a reply that no server may give.
type answer string

const (
	granted  answer = "granted"
	timedOut answer = "timed out"
	released answer = "released"
	notHeld  answer = "not held"
	gone     answer = "gone" // released or not held: a client library may have asked more than once
	refused  answer = "refused"
	unknown  answer = "unknown"
)

// op is one request and its answer. All times are those of one clock, which no fault touches.
type op struct {
	Client      string // go, v1, v0, or the language of a native client
	Node        string `json:",omitzero"`
	Conn, Seq   int    `json:",omitzero"` // the connection, and the place in it; 0: not known
	Kind        kind
	Key         string
	Owner       uint64        `json:",string"`
	Wait        time.Duration `json:",omitzero"`
	Lease       time.Duration `json:",omitzero"`
	Sent, Ended time.Duration // before the request left; after the answer came, or was given up
	Answer      answer
	Token       uint64        `json:",omitzero"` // granted, or to be released
	Deadline    time.Duration `json:",omitzero"` // until when the client may rely on its grant
}

func (o *op) String() string {
	return fmt.Sprintf("[%s %s of %s, %v to %v: %s, token %d]", o.Client, o.Kind, o.Key, o.Sent, o.Ended, o.Answer, o.Token)
}

// grantID is what a release must name.
type grantID struct{ owner, token uint64 }

func (o *op) grant() grantID { return grantID{o.Owner, o.Token} }

// leap says that a server's monotonic clock was set forward, at some time within a span.
type leap struct{ From, To, By time.Duration }

// history is one round. Its keys are its own, so that two numbers are all it needs of the past.
type history struct {
	Floor      uint64        // the largest token of earlier rounds
	Stragglers int           // acquires of the round before that may yet take a token
	Lost       time.Duration // when all locks began to be lost with their servers; 0: they were not
	Leaps      []leap        // in order
	Ops        []*op         `json:"-"`

	HiddenRetries bool // some clients do not show each of their acquires, so tokens cannot be counted

	Tenures      []tenure
	LeadAcquires []leadAcquire
}

// earliest is when a span that a server measures may end. Only a leap makes that earlier than to.
func (h *history) earliest(from, to time.Duration) time.Duration {
	for _, l := range h.Leaps {
		if l.To >= from && l.From < to {
			to = max(l.From, to-l.By)
		}
	}
	return to - 2*time.Millisecond // servers tell each other whole milliseconds
}

// inDoubt reports whether the answer to a release says nothing of what became of the lock.
func (h *history) inDoubt(o *op) bool {
	return o.Answer == unknown || o.Answer == notHeld && h.Lost != 0 && o.Ended > h.Lost
}

// heldUntil returns for each grant until when it must stand: to the end of its lease, or until the
// first release is sent that counts.
func (h *history) heldUntil(counts func(*op) bool) map[grantID]time.Duration {
	until := map[grantID]time.Duration{}
	for _, o := range h.Ops {
		if o.Answer == granted {
			until[o.grant()] = h.earliest(o.Sent, o.Deadline)
		}
	}
	for _, o := range h.Ops {
		if o.Kind == release && counts(o) {
			until[o.grant()] = min(until[o.grant()], o.Sent)
		}
	}
	return until
}
