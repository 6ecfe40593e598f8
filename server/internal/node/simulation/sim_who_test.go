//go:build unix

package simulation

import (
	"strings"
	"testing"

	"ticketing.internal/wire"
)

// What TestSimLeads must see of questions.
const (
	holderIsNamed   = "a question names the holder"
	holderHasNoName = "a question finds a holder without a name"
	keyIsCalledFree = "a question finds the key free"
)

// simQuestion is a wire.OpWho in flight.
type simQuestion struct {
	key    string
	owner  uint64
	holder *simHold // holder had the key when the question was sent. It may be nil.
	answer *wire.Reply
}

func (c *simClient) askWho(b []byte, key string) []byte {
	check, k, p := &c.w.check, c.conn, c.conn.sock.p
	check.owners++
	if k.asked == nil {
		k.asked = map[uint64]*simQuestion{}
	}
	q := &simQuestion{key: key, owner: check.owners | 1<<62} // A ping has a small owner.
	// A deposed cluster leader may not know of the holder.
	if h := check.holders[key]; h != nil && h.on != nil &&
		(p.Alone != nil || p.Domain == h.by.Domain && p.term() >= h.by.term()) {
		q.holder = h
	}
	k.asked[q.owner] = q
	return wire.AppendRequest(b, &wire.Request{Op: wire.OpWho, Owner: q.owner, Key: []byte(key)})
}

// takeHolder reports whether r answers a question, and checks it. If a client has held the key all the while, the key
// is not free, and no other client is named.
func (k *simConn) takeHolder(r *wire.Reply) bool {
	w, p, q := k.c.w, k.sock.p, k.asked[r.Owner]
	if q == nil {
		return false
	}
	delete(k.asked, r.Owner)
	q.answer = copyOf(r)
	switch {
	case r.Op == wire.OpBusy:
		return true
	case r.Op != wire.OpHolder:
		w.fail("question", "client %d asks who holds %q, and gets %v", k.c.index, q.key, r.Op)
	case r.Code == 0:
		w.cover[keyIsCalledFree]++
	case len(r.Text) == 0:
		w.cover[holderHasNoName]++
	default:
		w.cover[holderIsNamed]++
	}
	h := q.holder
	if h == nil || h.ended || h.until <= w.now {
		return true
	}
	if r.Code == 0 || len(r.Text) > 0 && simClientOf(string(r.Text)) != simClientOf(h.on.name) {
		w.fail("question", "%q holds %q, and %v answers %d %q", h.on.name, q.key, p, r.Code, r.Text)
	}
	return true
}

// simClientOf returns a client's name without the time of its connection.
func simClientOf(name string) string {
	client, _, _ := strings.Cut(name, "[")
	return client
}

// who has c ask who holds the lead, and returns the answer.
func (s *schedule) who(c *simClient) *wire.Reply {
	c.conn.send(c.askWho(nil, simLead))
	q := c.conn.asked[s.world.check.owners|1<<62]
	s.until("the question is answered", func() bool { return q.answer != nil })
	return q.answer
}

func TestScheduleNoKeyIsFreeWhileARestartWaits(t *testing.T) {
	t.Parallel()
	play(t, 1, func(s *schedule) {
		s.opens()
		server := s.hosts[0]
		s.leads(s.client(server), 60_000)
		server.crashes()
		server.start()
		s.pass(30 * sec)
		r := s.who(s.client(server))
		s.check(r.Op == wire.OpBusy && wire.Busy(r.Code) == wire.BusyRecovering, "the answer is %+v", r)
		s.pass(60 * sec)
		r = s.who(s.client(server))
		s.check(r.Op == wire.OpHolder && r.Code == 0, "after the lease, the answer is %+v", r)
	})
}

func TestScheduleAnExtensionNamesTheLeaderAfterAFailover(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		s.opt.leads = true // Its clients have names.
		old := s.leading()
		lead := s.leads(s.client(old), 60_000)
		r := s.who(s.client(s.others(old)[0]))
		s.check(r.Op == wire.OpBusy, "a follower answers %+v", r)
		old.crashes()
		holder := s.client(s.leading())
		r = s.who(holder)
		s.check(r.Code == 1 && len(r.Text) == 0, "before the extension, the answer is %+v", r)
		lead.on = holder.conn
		holder.conn.send(holder.extend(nil, lead, 60_000))
		s.answer(holder.conn.asks[0])
		r = s.who(holder)
		s.check(len(r.Text) > 0 && string(r.Text) == holder.conn.name, "after it, the answer is %+v", r)
	})
}
