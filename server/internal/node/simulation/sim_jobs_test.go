//go:build unix

package simulation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/wire"
)

// simRound ends the key of a round in a schedule.
const simRound = "@2027-01-10T03:00:00Z"

// What TestSimLeads must see of jobs.
const (
	roundIsAbandoned = "a client meets its own round after its connection has closed"
	roundIsSkipped   = "a client meets the round of another"
	listHasSuccess   = "a confirmed mark is in the list of jobs"
	listsAreCompared = "two nodes list the same runs"
)

// simJobs is what the checks remember of the job simLead.
type simJobs struct {
	marked map[string]bool       // A client has asked for the mark of each of these keys.
	lists  map[simListAt]simList // lists has the first list that was seen after each entry.
}

// simListAt is a place in the log of a domain.
type simListAt struct {
	rules *simRules
	index uint64
}

type simList struct {
	of   *simProcess
	runs string
}

// presentRound returns the key of a round of the job simLead, which has a round of 4 s.
func (w *world) presentRound() string {
	return simLead + "@" + time.Unix(0, w.now-w.now%(4*sec)).UTC().Format(time.RFC3339)
}

// asksForRound appends the first step of `once`.
func (c *simClient) asksForRound(b []byte, key string, lease uint32) []byte {
	b = c.ask(b, wire.OpLead, key, 0, lease, 0)
	a := c.conn.asks[len(c.conn.asks)-1]
	if a.meets = c.w.check.holders[key]; a.meets != nil {
		a.isRetry = a.meets.on.c == c && a.meets.on.sock.closed
	}
	return b
}

// checkRefusedRound checks whom the refusal of a round shows a holder. It judges only where it knows the server's view:
// the cluster leader that has granted the lead answers, and the lead has not moved to another connection.
func (c *simClient) checkRefusedRound(a *simAsk, r *wire.Reply) {
	w, h := c.w, a.meets
	if h == nil || h.ended || h.isExtended || h.until <= w.now {
		return
	}
	if present := (simService{h.by, h.by.term()}); a.service != present || h.ask.service != present {
		return
	}
	switch {
	case a.isRetry && r.Millis != 0:
		w.fail("abandoned run", "client %d is shown %d ms of its own abandoned %s", c.index, r.Millis, a.key)
	case a.isRetry:
		w.cover[roundIsAbandoned]++
	case h.on.c == c: // Its connection may have closed meanwhile.
	case r.Millis == 0:
		w.fail("abandoned run", "client %d is not shown that client %d holds %s", c.index, h.on.c.index, a.key)
	default:
		w.cover[roundIsSkipped]++
	}
}

func (c *checks) noteExtension(key string, lease uint32) {
	if c.jobs.marked == nil {
		c.jobs.marked = map[string]bool{}
	}
	c.jobs.marked[key] = c.jobs.marked[key] || wire.IsMark(lease)
}

// job returns what p lists of the job simLead, and whether no snapshot has replaced its list.
func (p *simProcess) job() (job lock.Job, isWhole bool) {
	list := p.Engine.Manager.Jobs([]string{simLead})
	if len(list.Jobs) > 0 {
		job = list.Jobs[0]
	}
	return job, list.Since == 0
}

// markIsConfirmed checks the list of the process that has confirmed the mark of key.
func (c *checks) markIsConfirmed(p *simProcess, key string) {
	if job, isWhole := p.job(); isWhole && strings.HasPrefix(key, simLead+"@") {
		if c.w.cover[listHasSuccess]++; job.LastSuccess.Outcome != lock.Succeeded {
			c.w.fail("list of jobs", "%v has marked %s, and lists %+v", p, key, job)
		}
	}
}

// lookAtJob checks that p lists no success that nobody has reported, and no run that has ended as running.
func (c *checks) lookAtJob(p *simProcess) {
	job, _ := p.job()
	for _, run := range []lock.Run{job.Last, job.LastSuccess} {
		key := simLead + "@" + run.Round
		isFree := p.Engine.Manager.Holder([]byte(key)) == lock.Holder{}
		if run.Outcome == lock.Succeeded && !c.jobs.marked[key] || run.Outcome == lock.Running && isFree {
			c.w.fail("list of jobs", "%v lists %+v, and its key is free: %t", p, run, isFree)
		}
	}
}

// compareJobs checks that nodes which have applied the same log list the same outcomes and beginnings.
func (c *checks) compareJobs(p *simProcess, applied uint64) {
	job, isWhole := p.job()
	if !isWhole || job.Name == "" {
		return
	}
	last, success := job.Last, job.LastSuccess
	runs := fmt.Sprintln(last.Outcome, last.Round, last.Began, success.Round, success.Began)
	if c.jobs.lists == nil {
		c.jobs.lists = map[simListAt]simList{}
	}
	switch first, ok := c.jobs.lists[simListAt{p.rules, applied}]; {
	case !ok:
		c.jobs.lists[simListAt{p.rules, applied}] = simList{p, runs}
	case first.runs != runs:
		c.w.fail("list of jobs", "after entry %d, %v lists %q, and %v %q", applied, p, runs, first.of, first.runs)
	case first.of != p:
		c.w.cover[listsAreCompared]++
	}
}

// leadsRound has c win the lead of key at once.
func (s *schedule) leadsRound(c *simClient, key string, lease uint32) *simHold {
	c.conn.send(c.asksForRound(nil, key, lease))
	s.check(s.answer(c.conn.asks[len(c.conn.asks)-1]).Op == wire.OpGranted, "the lead of %s is not granted", key)
	return c.holds[len(c.holds)-1]
}

// A job is killed, and its supervisor starts it again at once. That retry must not take the round for done.
func TestScheduleARetryAfterAKillIsShownNoHolder(t *testing.T) {
	t.Parallel()
	play(t, 3, func(s *schedule) {
		s.opens()
		leader := s.leading()
		killed, other := s.client(leader), s.client(leader)
		s.leadsRound(killed, simLead+simRound, 50_000)
		killed.conn.hangUp(true)
		killed.target = leader.index
		killed.connect()
		s.pass(100 * ms)
		for _, c := range []*simClient{killed, other} {
			c.conn.send(c.asksForRound(nil, simLead+simRound, 50_000))
			r := s.answer(c.conn.asks[0])
			s.check(r.Op == wire.OpTimeout && (r.Millis == 0) == (c == killed),
				"client %d is answered %v with %d ms", c.index, r.Op, r.Millis)
		}
	})
}
