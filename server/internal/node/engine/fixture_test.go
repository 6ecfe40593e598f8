package engine

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/lock"
	"ticketing.internal/server/internal/node/ports"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

// host is a server without a goroutine: an engine with one loop. Its tests play the clock, the kernel and the clients.
type host struct {
	t testing.TB
	*Engine
	loop    *Loop
	now     int64 // mono ns
	log     bytes.Buffer
	clients []*client // by descriptor
	why     NotReady  // acquires are refused for it

	withholds bool          // The grants of a batch may not leave.
	stalls    time.Duration // The process stands still for so long behind the next batch.
	toldIn    []*Loop       // in whose batch each piece of news of the disk has come; nil stands for no loop

	firstPolled int // Clients with a lower descriptor are never ready.
}

// client is one end of a connection, with what the kernel holds on either side.
type client struct {
	h        *host
	fd       int
	interest ports.Readiness
	in       []byte // that the server has not read
	gone     bool   // nothing follows
	out      []byte // that the client has not taken
	room     int    // of out, in bytes
	ended    bool   // by the server
	reset    bool

	readError  error // The server reads it in place of EOF.
	writeError error
}

func newHost(t testing.TB) *host {
	h := &host{t: t, now: int64(time.Hour)}
	limits := lock.Limits{Keys: 1000, Waiters: 1000, WaitersPerKey: 1000, InFlight: 1000}
	log := slog.New(slog.NewTextHandler(&h.log, nil))
	h.Engine = New(Config{
		ClientAddr: "10.0.0.9:5225", Legacy: true, Limits: limits, Seed: maphash.MakeSeed(), Tokens: [][]byte{nil}, Connections: 1000, BufferedBytes: 1 << 20, DrainFor: time.Minute,
	}, h, log, rand.NewChaCha8([32]byte{}))
	h.Authority, h.Leadership = h, Leadership{Serving: true}
	h.Start(nil)
	h.loop = NewLoop(h, h.Engine, time.Minute)
	h.loop.Wake = func() {}
	return h
}

// pass lets time go by.
func (h *host) pass(span time.Duration) {
	h.t.Helper()
	for end := h.now + int64(span); ; {
		sleep := h.turn()
		if h.now+sleep >= end {
			h.now = end
			h.turn()
			return
		}
		h.now += max(sleep, 1)
	}
}

// turn has the loop work off all that is ready, and returns for how long it may sleep.
func (h *host) turn() (sleep int64) {
	for {
		var ready []ports.Ready
		for _, c := range h.clients[h.firstPolled:] {
			if is := c.ready(); is != 0 {
				ready = append(ready, ports.Ready{Fd: c.fd, Is: is})
			}
		}
		if sleep = h.loop.Turn(ready); len(ready) == 0 && h.loop.readUpTo == h.now {
			return sleep
		}
	}
}

// connect opens a connection and takes the greeting.
func (h *host) connect() (c *client, nonce []byte) {
	h.t.Helper()
	c = &client{h: h, fd: len(h.clients), room: 1 << 20}
	h.clients = append(h.clients, c)
	conn := h.loop.Admit(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, 1}), uint16(c.fd)), false, nil)
	if conn == nil {
		h.t.Fatal("there is no place")
	}
	conn.Open(ports.Socket{Fd: c.fd}, Binding{})
	h.turn()
	nonce, _, err := wire.ParseGreeting(c.took())
	if err != nil {
		h.t.Fatal(err)
	}
	return c, nonce
}

// session opens a session of v1.
func (h *host) session() *client {
	h.t.Helper()
	c, nonce := h.connect()
	c.sends(hello(nonce, ""))
	if welcome := c.took(); len(welcome) < wire.WelcomeSize {
		h.t.Fatalf("welcome %q", welcome)
	}
	return c
}

// legacy opens a session of v0.
func (h *host) legacy() *client {
	h.t.Helper()
	c, nonce := h.connect()
	digest := auth.LegacyDigest(nil, nonce)
	c.sends(append(digest[:], '\n'))
	return c
}

// leads puts the server into the place of a node that does not serve, or does again.
func (h *host) leads(l Leadership) {
	h.Batch(func(now lock.Time) {
		h.SetLeadership(l)
		if l.Serving {
			h.Manager.Lead(now)
		} else {
			h.Manager.StepDown(now)
		}
	})
	h.turn()
}

// logged returns the lines since the last call.
func (h *host) logged() []string {
	lines := strings.Split(strings.TrimSuffix(h.log.String(), "\n"), "\n")
	h.log.Reset()
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

func (c *client) ready() (is ports.Readiness) {
	if c.ended {
		return 0
	}
	if len(c.in) > 0 || c.gone {
		is |= ports.Readable
	}
	if len(c.out) < c.room {
		is |= ports.Writable
	}
	return is & c.interest
}

// sends has the server read and answer b.
func (c *client) sends(b ...[]byte) {
	c.in = append(c.in, bytes.Join(b, nil)...)
	c.h.turn()
}

// took returns what has arrived.
func (c *client) took() []byte {
	b := c.out
	c.out = nil
	return b
}

// replies returns the v1 replies that have arrived, each as its letter, owner and text.
func (c *client) replies() (all []string) {
	for b := c.took(); len(b) > 0; {
		var r wire.Reply
		n, err := wire.DecodeReply(b, &r)
		if n == 0 {
			c.h.t.Fatalf("%q: %v", b, err)
		}
		line := string(rune(r.Op)) + string(rune('0'+r.Owner))
		if len(r.Text) > 0 {
			line += " " + string(r.Text)
		}
		all, b = append(all, line), b[n:]
	}
	return all
}

// hello proves a token.
func hello(nonce []byte, token string) []byte {
	h := wire.Hello{Nonce: [32]byte{1}}
	h.Proof = auth.ClientProof([]byte(token), nonce, h.Nonce[:], nil, nil)
	return wire.AppendHello(nil, &h)
}

func acquire(owner uint64, key string, wait time.Duration) []byte {
	return wire.AppendRequest(nil, &wire.Request{Op: wire.OpAcquire, Owner: owner, Key: []byte(key), Wait: uint32(wait.Milliseconds()), Lease: 200_000})
}

func release(owner, token uint64, key string) []byte {
	return wire.AppendRequest(nil, &wire.Request{Op: wire.OpRelease, Owner: owner, Token: token, Key: []byte(key)})
}

func ping(owner uint64) []byte {
	return wire.AppendRequest(nil, &wire.Request{Op: wire.OpPing, Owner: owner})
}

// host is the clock.

func (h *host) Now() lock.Time { return lock.Time{Mono: h.now, Wall: h.now / 1e6} }
func (h *host) Mono() int64    { return h.now }

// host is the kernel.

func (h *host) Add(fd int, interest ports.Readiness) error {
	h.Set(fd, interest)
	return nil
}

func (h *host) Set(fd int, interest ports.Readiness) { h.clients[fd].interest = interest }

func (h *host) Read(s *ports.Socket, b []byte) (int, error) {
	c := h.clients[s.Fd]
	switch n := copy(b, c.in); {
	case n > 0:
		c.in = c.in[n:]
		return n, nil
	case c.gone:
		return 0, cmp.Or(c.readError, io.EOF)
	}
	return 0, ports.ErrNothing
}

func (h *host) Write(s *ports.Socket, b []byte) (int, error) {
	c := h.clients[s.Fd]
	if c.writeError != nil {
		return 0, c.writeError
	}
	n := min(len(b), max(c.room-len(c.out), 0))
	c.out = append(c.out, b[:n]...)
	return n, nil
}

func (h *host) EndSending(s *ports.Socket) {}

func (h *host) End(s *ports.Socket, reset bool) {
	h.clients[s.Fd].ended, h.clients[s.Fd].reset = true, reset
}

// host is an authority that has everything applied at once.

func (h *host) Propose(lock.Time, *lock.Command) (lock.Verdict, wire.Busy) { return lock.ApplyNow, 0 }
func (h *host) Enter(lock.Time)                                            {}
func (h *host) TokenBase() uint64                                          { return 0 }
func (h *host) Decide(lock.Time)                                           {}
func (h *host) MayLeave(int64, int64) bool                                 { return !h.withholds }
func (h *host) Deadline() int64                                            { return Never }
func (h *host) Unready(int64) NotReady                                     { return h.why }
func (h *host) IsRecovering(int64) bool                                    { return h.why.Code == nodestatus.NotReadyRecovering }
func (h *host) RefusedFor(int64, wire.Busy) int64                          { return int64(1500 * time.Microsecond) }
func (h *host) MayStop(lock.Time, bool, bool) bool                         { return true }
func (h *host) Describe(*nodestatus.Status)                                {}
func (h *host) Measure(int64, *Metrics)                                    {}
func (h *host) Written(lock.Time, error)                                   { h.toldIn = append(h.toldIn, h.current) }
func (h *host) Mislaid(lock.Time, error)                                   { h.toldIn = append(h.toldIn, h.current) }
func (h *host) Final(lock.Time) []byte                                     { return nil }
func (h *host) Unwritten(lock.Time, error) error                           { return nil }

func (h *host) AfterBatch() { h.now, h.stalls = h.now+int64(h.stalls), 0 }
