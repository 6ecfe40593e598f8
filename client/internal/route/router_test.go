package route

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client/internal/failure"
)

// fakeConn says what the test has set.
type fakeConn struct {
	ended                  error
	gathering, stuck, full bool
	acquires               int
}

func (c *fakeConn) End(reason error)                   { c.ended = reason }
func (c *fakeConn) Reprieve() time.Duration            { return 0 }
func (c *fakeConn) Gathering() bool                    { return c.gathering }
func (c *fakeConn) Stuck(time.Duration) bool           { return c.stuck }
func (c *fakeConn) Full() bool                         { return c.full }
func (c *fakeConn) InFlight() (acquires, releases int) { return c.acquires, 0 }

func connOf(l *Link) *fakeConn { return l.Conn.(*fakeConn) }

// connected returns a Router with connections to the serving nodes a:1 and b:1.
func connected(t *testing.T) (r *Router, a, b *Link) {
	r = New(Config{Addrs: []string{"a:1", "b:1"}, Dial: func(*Peer) {}})
	for _, p := range r.peers {
		welcome := Welcome{Domain: Domain{1}, Serves: true}
		if err := r.Admit(p, welcome, false, 0); err != nil {
			t.Fatal(err)
		}
		r.Connected(p, &fakeConn{}, welcome, 0)
	}
	return r, r.links[0], r.links[1]
}

func TestRequestJoinsTheBatchThatIsAboutToBeWritten(t *testing.T) {
	r, a, b := connected(t)
	connOf(a).gathering = true
	if r.Pick(true, 0) != a || r.Pick(false, 0) != a {
		t.Error("a request does not join the batch")
	}
	connOf(a).gathering = false
	if r.Pick(true, 0) != b {
		t.Error("a request waits behind a write")
	}
}

func TestAStuckRouteIsTheLastChoiceAndAFullOneIsNone(t *testing.T) {
	r, a, b := connected(t)
	connOf(a).stuck = true
	if got := []*Link{r.Pick(true, 0), r.Pick(true, 0)}; slices.Contains(got, a) || r.PickInOrder("") != a {
		t.Error("only acquires that keep their order may take the stuck route")
	}
	connOf(b).full = true
	if r.Pick(true, 0) != a || r.Pick(false, 0) != b {
		t.Error("a full route takes releases, and no acquires")
	}
}

func TestADeposedLeaderIsLeftAndThenEnded(t *testing.T) {
	r, a, b := connected(t)
	const now = time.Minute
	if isNews, sendsAway := r.Moved(b, "b:1", 7, now); !isNews || sendsAway || !slices.Equal(r.Routes(), []*Link{b}) {
		t.Fatalf("news %v, sends away %v, %d routes", isNews, sendsAway, len(r.Routes()))
	}
	if next := r.Sweep(now); next != now+deposedPatience || connOf(a).ended != nil {
		t.Fatalf("the next sweep is due after %v; the connection: %v", next-now, connOf(a).ended)
	}
	if r.Sweep(now + deposedPatience); connOf(a).ended == nil || connOf(b).ended != nil {
		t.Errorf("the deposed leader: %v; the new one: %v", connOf(a).ended, connOf(b).ended)
	}
}

func TestAnotherDomainWaitsForTheLocksOfOurs(t *testing.T) {
	r, a, b := connected(t)
	stranger := Welcome{Domain: Domain{2}, Serves: true}
	r.Disconnected(a, failure.ErrClosed, 0)
	r.Failed(a.Peer, r.Admit(a.Peer, stranger, false, 0))
	if !r.TwoDomains() {
		t.Error("two serving domains are not noticed")
	}
	r.Disconnected(b, failure.ErrClosed, 0)
	if r.Admit(a.Peer, stranger, true, 0) == nil {
		t.Error("the client leaves a domain in which it holds a lock")
	}
	if err := r.Admit(a.Peer, stranger, false, 0); err != nil || r.Domain() != stranger.Domain || r.SeesStranger() {
		t.Errorf("%v; the client is in %x", err, r.Domain())
	}
}

func TestAdviceOnTLSIsGivenOnceForAnAddress(t *testing.T) {
	r := &Router{peers: []*Peer{{Addr: "a:1", Err: failure.ErrPerhapsTLS}, {Addr: "a:1"}, {Addr: "b:1"}}}
	if text := r.Obstacles().Error(); strings.Count(text, "--tls-ca") != 2 || !strings.Contains(text, "b:1") {
		t.Error(text)
	}
}
