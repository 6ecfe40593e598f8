package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"ticketing.internal/wire"
)

func (r *remote) offerQuestions() {
	r.send(wire.Reply{Op: wire.OpPong, Owner: wire.FeaturesOwner, Token: uint64(wire.FeatureWho)})
}

// question returns the next question, and leaves pings unanswered.
func (r *remote) question() wire.Request {
	r.Helper()
	for {
		q, ok := r.buffered()
		if !ok {
			r.Fatal("no question has come")
		}
		if q.Op == wire.OpWho {
			return q
		}
	}
}

func (r *remote) heldBy(q wire.Request, name string) {
	r.send(wire.Reply{Op: wire.OpHolder, Code: 1, Owner: q.Owner, Text: []byte(name)})
}

// askWho starts a call of Holder, which fails unless the key is held by ann.
func (w *world) askWho() *running {
	return w.start(func() (*Ticket, error) {
		name, held, err := w.broker.Holder(w.Context(), "k")
		if err == nil && (name != "ann" || !held) {
			err = fmt.Errorf("the answer is %q and %v", name, held)
		}
		return nil, err
	})
}

func TestAQuestionIsSentOnlyAfterTheFeature(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.one()
		before := b.Stats()
		call := w.askWho()
		r.silent()
		r.offerQuestions()
		r.heldBy(r.question(), "ann")
		call.succeeds()
		if after := b.Stats(); after != before {
			w.Errorf("the statistics have changed from %+v to %+v", before, after)
		}
	})
	inWorld(t, func(w *world) {
		_, r := w.one()
		r.tellLongestLease(time.Minute)
		w.askWho().fails(errors.ErrUnsupported)
		r.silent()
	})
}

func TestAQuestionIsRepeated(t *testing.T) {
	inWorld(t, func(w *world) {
		_, r := w.one()
		r.offerQuestions()
		call := w.askWho()
		r.busy(r.question(), wire.BusyRecovering, 20_000)
		w.pass(99 * time.Millisecond)
		r.silent()
		w.pass(time.Millisecond)
		r.question()
		r.hangUp()
		r = w.next(r.host)
		r.offerQuestions()
		r.heldBy(r.question(), "ann")
		call.succeeds()
	})
}

func TestHowAQuestionFails(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.one()
		r.offerQuestions()
		if _, _, err := b.Holder(w.Context(), "a b"); !errors.Is(err, ErrInvalid) {
			w.Errorf("a bad key gets %v", err)
		}
		foreign := w.askWho()
		r.failure(r.question(), wire.InvalidKey)
		foreign.fails(ErrInvalid)
		if took := w.askWho().fails(context.DeadlineExceeded).took; took != 5*time.Second {
			w.Errorf("a question without an answer has taken %v", took)
		}
		closed := w.askWho()
		b.Close()
		closed.fails(ErrClosed)
	})
}

func TestACrowdAsksOnlyAFewQuestionsAtATime(t *testing.T) {
	inWorld(t, func(w *world) {
		b, r := w.one()
		r.offerQuestions()
		var calls []*running
		for range 300 {
			calls = append(calls, w.askWho())
		}
		first := r.question()
		for range 255 {
			r.question()
		}
		r.silent()
		r.heldBy(first, "ann")
		calls[0].succeeds()
		r.question()
		b.Close()
		for _, call := range calls[1:] {
			call.fails(ErrClosed)
		}
	})
}

func TestLeadsAreExtendedEarlyAndApartAtANewClusterLeader(t *testing.T) {
	inWorld(t, func(w *world) {
		heirHost, oldHost := w.host("a:1", follower("l:1")), w.host("l:1")
		b := w.open("a:1", "l:1")
		heir, old := w.next(heirHost), w.next(oldHost)
		for i := range 3 {
			name := fmt.Sprint("n", i)
			call := w.start(func() (*Ticket, error) {
				_, err := b.TakeLead(w.Context(), name, 0, time.Minute)
				return nil, err
			})
			old.grant(old.lead(name), 2)
			call.succeeds()
		}
		go heir.pongs()
		old.moved("a:1", 7)
		heir.moved("a:1", 7)
		for range 3 {
			heir.grant(heir.seen(wire.OpExtend), 2)
			heir.nothingSeen()
			w.pass(time.Millisecond)
		}
		w.pass(19 * time.Second)
		heir.nothingSeen()
	})
}
