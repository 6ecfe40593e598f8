package admin

import (
	"net/http"
	"runtime"
	"time"

	"ticketing.internal/server/node/engine"
)

// topPage is what /top answers, as JSON.
type topPage struct {
	Now           time.Time     `json:"now"`
	LongestQueues []keyEntry    `json:"longest_queues"`
	LongestHeld   []keyEntry    `json:"longest_held"`
	Clients       []clientEntry `json:"clients"`

	MostConnections []programEntry `json:"most_connections"`
	MostHeld        []programEntry `json:"most_held"`
	MostAcquires    []programEntry `json:"most_acquires"`
}

// clientEntry is one connection.
type clientEntry struct {
	Name    string `json:"name"`
	Addr    string `json:"addr"`
	Held    int    `json:"held"`
	Waiting int    `json:"waiting"`
}

func (e *Endpoint) serveTop(w http.ResponseWriter, r *http.Request) {
	q, err := parseKeysQuery(r.URL.RawQuery)
	if err != nil {
		answer(w, http.StatusBadRequest, err.Error())
		return
	}
	var top engine.Top
	var seen programs
	top.Prefix = q.Prefix
	if !e.askEngine(r, func() {
		for more := true; more; {
			more = e.source.Rank(&top)
			seen.add(top.Seen)
			runtime.Gosched() // a loop that waits for the engine goes first
		}
	}) {
		e.answerBusy(w)
		return
	}
	proved := e.access.proved(r)
	page := topPage{
		Now: top.Wall(top.Now.Mono), Clients: []clientEntry{},
		LongestQueues: entriesOf(top.Queues, top.Moment, proved), LongestHeld: entriesOf(top.Held, top.Moment, proved),
	}
	for _, c := range top.Clients {
		page.Clients = append(page.Clients, clientEntry{c.Name, c.Addr, c.Held, c.Waiting})
	}
	page.MostConnections = topPrograms(seen.entries, func(p programEntry) float64 { return float64(p.Connections) })
	page.MostHeld = topPrograms(seen.entries, func(p programEntry) float64 { return float64(p.Held) })
	page.MostAcquires = topPrograms(seen.entries, func(p programEntry) float64 { return p.AcquiresPerSecond })
	writeJSON(w, page)
}
