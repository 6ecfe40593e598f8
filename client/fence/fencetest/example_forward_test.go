package fencetest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"sync/atomic"
	"time"

	"ticketing.internal/client"
)

// This example forwards HTTP requests to the instance that leads. Each instance's client name (TICKETING_NAME) must be
// the host:port at which the others reach it. They talk plain HTTP, and trust whoever may take the lead, so keep them
// on a private network. A dead leader's address still gets requests for a while, so give it to no other program that
// could accept them. Another router refuses them if its lead has another name.
//
// After 503 or no answer, a write may have committed, so only the caller may repeat it. net/http itself repeats only
// requests without a body, and only if they are reads or have an Idempotency-Key, which your handler must then honor.

const (
	forwardedHeader = "Forwarded-To-Leader"
	maxBodyBytes    = 1 << 20
	requestTimeout  = 5 * time.Second // This also limits the wait for a leader that is frozen.
)

// router serves requests while this instance leads, and otherwise forwards them.
type router struct {
	broker    *client.Broker
	name      string // name is the name of the lead.
	transport *http.Transport
	term      atomic.Pointer[term]   // term is this instance's latest lead, which may be over.
	leader    atomic.Pointer[string] // leader is the last address that the lock servers have named.
}

// term is a lead, with the handler that serves under it.
type term struct {
	lead    *client.Leadership
	handler http.Handler
}

func newRouter(broker *client.Broker, name string) *router {
	// http.DefaultTransport would obey HTTP_PROXY, and keep only two idle connections.
	return &router{broker: broker, name: name, transport: &http.Transport{
		DialContext:         (&net.Dialer{Timeout: requestTimeout}).DialContext,
		MaxIdleConnsPerHost: 256,
		IdleConnTimeout:     time.Minute, // Keep this below the IdleTimeout of your http.Server.
	}}
}

// serve gives all requests to handler, and returns when the lead's context ends. Requests that have begun then get half
// a second more. They may overlap with the next leader, so handler must fence its writes.
func (rt *router) serve(lead *client.Leadership, handler http.Handler) {
	rt.term.Store(&term{lead: lead, handler: handler})
	<-lead.Context().Done()
}

func (rt *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// Read the body first, so that a slow caller cannot hold up the leader, and net/http notices one that hangs up.
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	if err != nil {
		http.Error(w, "the body is incomplete or too large", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	r = r.WithContext(ctx)
	r.Body = io.NopCloser(bytes.NewReader(body))

	forwardedFor := r.Header.Get(forwardedHeader)
	if forwardedFor != "" && forwardedFor != rt.name { // Our address has belonged to the leader of another service.
		http.Error(w, "no instance leads: try again", http.StatusServiceUnavailable)
		return
	}
	// Never decide by the holder's name. After a crash and a restart, that name is ours, although we do not lead.
	if term := rt.term.Load(); term != nil && term.lead.Context().Err() == nil {
		stop := context.AfterFunc(term.lead.Context(), func() { time.AfterFunc(500*time.Millisecond, cancel) })
		defer stop()
		term.handler.ServeHTTP(w, r)
		return
	}
	// Never forward a request twice, or that restarted instance would forward to itself without end.
	if forwardedFor == "" {
		if address := rt.findLeader(ctx); address != nil {
			rt.forward(w, r, *address)
			return
		}
	}
	http.Error(w, "no instance leads: try again", http.StatusServiceUnavailable)
}

// findLeader returns the leader's address, or nil. The last address bridges failovers and outages of the lock servers.
func (rt *router) findLeader(ctx context.Context) *string {
	ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if address, _, _ := rt.broker.Holder(ctx, rt.name); address != "" {
		rt.leader.Store(&address)
	}
	return rt.leader.Load()
}

func (rt *router) forward(w http.ResponseWriter, r *http.Request, address string) {
	proxy := httputil.ReverseProxy{
		Transport:    rt.transport,
		ErrorHandler: notConfirmed,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", address
			p.Out.Header.Set(forwardedHeader, rt.name)
			// ReverseProxy has removed these headers of your load balancer.
			for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
				p.Out.Header[name] = p.In.Header[name]
			}
		},
	}
	proxy.ServeHTTP(w, r)
}

// notConfirmed answers a request that may or may not have taken effect. It logs err, unless the request was cancelled.
func notConfirmed(w http.ResponseWriter, r *http.Request, err error) {
	if !errors.Is(r.Context().Err(), context.Canceled) {
		slog.Warn("a request is not confirmed", "error", err)
	}
	http.Error(w, "not confirmed: try again", http.StatusServiceUnavailable)
}
