package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"ticketing.internal/client"
)

var errJobFailed = errors.New("the job failed")

// grant is what a Ticket and a Leadership have in common.
type grant interface {
	Deadline() time.Time
	LeaveToLease()
	Release(context.Context) error
}

// request is one acquire, lead or once.
type request struct {
	driver  *driver
	id      string
	began   time.Time
	waiting context.Context // waiting ends when the line "cancel" is read.
	cancel  context.CancelFunc
	holds   atomic.Bool           // holds is true from the grant, or the start of the job, until the line that ends it.
	orders  chan string           // orders carries the verbs that come while holds is true.
	granted atomic.Pointer[grant] // granted is set when a lock or lead is granted.
}

func (d *driver) newRequest(id string) *request {
	r := &request{driver: d, id: id, began: time.Now(), orders: make(chan string, 16)}
	r.waiting, r.cancel = context.WithCancel(context.Background())
	d.requests[id] = r
	return r
}

func (r *request) say(words ...any) { r.driver.say(append([]any{r.id}, words...)...) }

// perform performs a later line about this request.
func (r *request) perform(verb string) {
	switch holds := r.holds.Load(); {
	case verb == "cancel":
		if !holds {
			r.cancel()
		}
	case holds:
		r.holds.Store(verb == "time" || verb == "leave")
		r.orders <- verb
	case verb == "time" && r.granted.Load() != nil:
		r.say("time", secondsUntil((*r.granted.Load()).Deadline()))
	default:
		r.say("not-held")
	}
}

// acquire returns when the acquire is on its way, so that acquires keep the order of their lines.
func (r *request) acquire(broker *client.Broker, words []string) {
	outcome := broker.Queue(r.waiting, decode(words[2]), seconds(words[0]), seconds(words[1]))
	go func() {
		ticket, err := outcome()
		if err == nil {
			r.hold(ticket.Context(), ticket, nil, "granted", ticket.Token(), r.deadline(ticket))
			err = ticket.Release(context.Background())
		}
		r.say(describe(err, "released"))
	}()
}

func (r *request) lead(broker *client.Broker, words []string) {
	work := func(ctx context.Context, l *client.Leadership) error {
		r.hold(ctx, l, l.Extended, "granted", l.Token(), r.deadline(l))
		return l.Release(context.Background())
	}
	name, wait, lease := decode(words[2]), seconds(words[0]), seconds(words[1])
	if len(words) > 3 {
		r.say(describe(broker.LeadWithLimit(r.waiting, name, wait, lease, seconds(words[3]), work), "released"))
	} else {
		r.say(describe(broker.Lead(r.waiting, name, wait, lease, work), "released"))
	}
}

func (r *request) once(broker *client.Broker, words []string) {
	options := client.OnceOptions{
		Round:            seconds(words[0]),
		Window:           seconds(words[1]),
		NoOverlap:        strings.Contains(words[3], "no-overlap"),
		ReleaseOnFailure: strings.Contains(words[3], "release-on-failure"),
	}
	var scheduled int64
	if _, err := fmt.Sscan(words[2], &scheduled); err == nil {
		options.Scheduled = time.Unix(scheduled, 0)
	}
	defer func() {
		if cause := recover(); cause != nil {
			err, _ := cause.(error)
			r.say(describe(err, "crashed"))
		}
	}()
	ran, err := broker.Once(r.waiting, decode(words[4]), options, func(ctx context.Context, run *client.Run) error {
		var lead grant
		if run.Lead != nil {
			lead = run.Lead
		}
		switch r.hold(ctx, lead, nil, "running", run.Token, run.Round.Unix(), run.Name) {
		case "fail":
			return errJobFailed
		case "panic":
			panic(errJobFailed)
		case "interrupt":
			r.cancel()
			return r.waiting.Err()
		case "exit":
			os.Exit(0)
		}
		return nil
	})
	if ran {
		r.say(describe(err, "ran"))
	} else {
		r.say(describe(err, "skipped"))
	}
}

// hold says the first answer, and then serves the lines about a grant or a job. It returns the verb that ends it.
// A job without a lead has no grant, and only a lead is extended.
func (r *request) hold(ctx context.Context, g grant, extended func() <-chan struct{}, first ...any) string {
	var moved <-chan struct{}
	if extended != nil {
		moved = extended()
	}
	if g != nil {
		r.granted.Store(&g)
	}
	r.holds.Store(true)
	r.say(first...)
	for ended := ctx.Done(); ; {
		select {
		case <-ended:
			ended = nil
			r.say("ended")
		case <-moved:
			moved = extended()
			r.say("until", r.deadline(g))
		case verb := <-r.orders:
			switch {
			case verb == "time" && g == nil:
				r.say("time inf")
			case verb == "time":
				r.say("time", secondsUntil(g.Deadline()))
			case verb == "leave" && ctx.Err() != nil:
				r.say("not-held")
			case verb == "leave":
				g.LeaveToLease()
				r.say("left")
			default:
				return verb
			}
		}
	}
}

// deadline returns the deadline in seconds after the request. The clock is read first, to err early.
func (r *request) deadline(g grant) string {
	passed := time.Since(r.began)
	return show(passed + time.Until(g.Deadline()))
}

func secondsUntil(deadline time.Time) string { return show(time.Until(deadline)) }

// show rounds down to milliseconds.
func show(d time.Duration) string {
	return fmt.Sprintf("%.3f", max(0, d).Truncate(time.Millisecond).Seconds())
}

// seconds returns 0 for "-", which stands for a default.
func seconds(word string) time.Duration {
	if word == "forever" {
		return client.Forever
	}
	d, _ := time.ParseDuration(word + "s")
	return d
}

func decode(word string) string {
	text, _ := url.PathUnescape(word)
	return text
}
