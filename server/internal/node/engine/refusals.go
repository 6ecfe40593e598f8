package engine

import (
	"log/slog"
	"time"

	"ticketing.internal/lock"
	"ticketing.internal/wire"
)

// limit is a bound at which clients are refused.
type limit uint8

const (
	limitConnections limit = iota
	limitHandshakes
	limitKeys
	limitWaiters
	limitWaitersPerKey
	limitInFlight
	limitBuffered
	limitProposals
	limitMarks
)

// limitTexts has the name of each limit in /status and in /metrics, and what is said when it begins to refuse.
var limitTexts = [...]struct{ name, label, began string }{
	limitConnections:   {"connections", "connections", "connections are refused: too many are open (TICKETING_MAX_CONNECTIONS, and the limit of open files)"},
	limitHandshakes:    {"handshakes", "handshakes", "connections are closed: too many are in their handshake, and most of them come from this address"},
	limitKeys:          {"keys", "held_keys", "acquires are refused: too many keys are held (TICKETING_MAX_KEYS)"},
	limitWaiters:       {"waiters", "waiters", "acquires are refused: too many wait (TICKETING_MAX_WAITERS)"},
	limitWaitersPerKey: {"waiters_per_key", "longest_queue", "acquires are refused: too many wait for one key (TICKETING_MAX_WAITERS_PER_KEY)"},
	limitInFlight:      {"in_flight", "in_flight", "acquires are refused: too many of one connection are unanswered (TICKETING_MAX_IN_FLIGHT)"},
	limitBuffered:      {"buffered_bytes", "buffered_bytes", "connections are closed: clients leave too many replies unread (TICKETING_MAX_BUFFERED)"},
	limitProposals:     {"proposals", "proposals", "requests are refused: they come faster than they can be recorded"},
	limitMarks: {
		"marks", "marks",
		"rounds are not marked as done: the group of this key has filled its share of marks (TICKETING_MAX_KEYS)",
	},
}

// refusals is what a limit has refused since it began to. Guarded by the engine's lock.
type refusals struct {
	count       uint64 // 0: it does not refuse
	first, last int64  // mono ns
}

// refusalsEnd is for how long a limit must refuse nobody until that is over, in ns. A load that stays
// near the limit then makes two events, and not thousands.
const refusalsEnd = int64(5 * time.Second)

// noteBusy counts a B reply to c, if a limit is its reason.
func (e *Engine) noteBusy(c *Conn, r *lock.Reply) {
	switch code := wire.Busy(r.Code); {
	case code == wire.BusyTooManyKeys && e.Manager.Holder(r.Key).Token != 0: // An acquire gets it only for a free key.
		e.noteRefusal(limitMarks, c, r.Key)
	case code == wire.BusyTooManyKeys:
		e.noteRefusal(limitKeys, c, r.Key)
	case code == wire.BusyTooManyWaiters && e.Manager.Queued() >= e.cfg.Limits.Waiters:
		e.noteRefusal(limitWaiters, c, r.Key)
	case code == wire.BusyTooManyWaiters:
		e.noteRefusal(limitWaitersPerKey, c, r.Key)
	case code == wire.BusyTooManyInFlight:
		e.noteRefusal(limitInFlight, c, r.Key)
	case code == wire.BusyOverloaded:
		e.noteRefusal(limitProposals, c, nil)
	}
}

// noteRefusal counts that l has refused c. The first one is an event.
func (e *Engine) noteRefusal(l limit, c *Conn, key []byte) {
	r := &e.refused[l]
	r.last = e.Now.Mono
	if r.count++; r.count > 1 {
		return
	}
	r.first = r.last
	attrs := []any{"from", c.Remote, "limit", limitTexts[l].name}
	if key != nil {
		attrs = append(attrs, "key", string(key))
	}
	e.Note(eventLimitBegan, slog.LevelWarn, limitTexts[l].began, attrs...)
}

// judgeRefusals notes which limits have ceased to refuse at now (mono ns).
func (e *Engine) judgeRefusals(now int64) {
	for l, r := range e.refused {
		if r.count > 0 && now-r.last >= refusalsEnd {
			e.refused[l] = refusals{}
			e.Note(eventLimitCeased, slog.LevelInfo, "a limit has ceased to refuse", "limit", limitTexts[l].name,
				"refused", r.count, "within", time.Duration(r.last-r.first).Round(time.Millisecond).String())
		}
	}
}

// refusing returns the names of the limits that refuse now.
func (e *Engine) refusing() []string {
	names := []string{}
	for l, r := range e.refused {
		if r.count > 0 {
			names = append(names, limitTexts[l].name)
		}
	}
	return names
}
