package join

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/node/engine"
	"ticketing.internal/server/internal/node/restart"
	"ticketing.internal/server/internal/recovery"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

// The process of these tests is that of seat 2 of three.
const (
	ownAddr       = "n2:5325"
	leaderAddr    = "n1:5325"
	startMillis   = 1_800_000_000_000
	credentialEnd = startMillis + 900_000
)

var (
	seatAddrs                           = []string{leaderAddr, ownAddr, "n3:5325"}
	oldDomain, ownDomain, offeredDomain = raft.Domain{0xd0}, raft.Domain{0xd1}, raft.Domain{0xd2}
	errSilent                           = errors.New("nobody has answered in time")
)

// process is a machine, and what it has done. The test plays the other nodes, the disk and the time.
type process struct {
	*Machine
	t       *testing.T
	view    View
	actions []Action // The last event has caused these actions.
	asked   []Query  // These queries have no answer yet.
	ended   error
	logged  string
}

// option changes what a process starts with.
type option func(*Config, *Route)

func withMarker(k *restart.Marker) option { return func(_ *Config, r *Route) { r.Marker = k } }

func start(t *testing.T, route Route, options ...option) *process {
	secrets, err := auth.NewClusterSecrets([]byte("the secret of these tests"))
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{Seat: 2, Peers: seatAddrs, Secrets: secrets, Random: rand.New(rand.NewPCG(1, 2))}
	for _, change := range options {
		change(&cfg, &route)
	}
	now := lock.Time{Mono: int64(time.Hour), Wall: startMillis}
	return (&process{Machine: New(cfg, route), t: t, view: View{Now: now, Running: true}}).on(Started{})
}

func (p *process) on(e Event) *process {
	p.actions = p.Handle(p.view, e)
	for _, action := range p.actions {
		switch a := action.(type) {
		case Query:
			p.asked = append(p.asked, a)
		case End:
			p.ended = a.Err
		case Log:
			p.logged += fmt.Sprintln(a.Message, a.Attrs)
		}
	}
	return p
}

// did returns the actions of one type that the last event has caused.
func did[A Action](p *process) (actions []A) {
	for _, action := range p.actions {
		if a, ok := action.(A); ok {
			actions = append(actions, a)
		}
	}
	return actions
}

func (p *process) pass(span time.Duration) *process {
	p.view.Now.Mono += int64(span)
	p.view.Now.Wall += span.Milliseconds()
	return p
}

// pause returns the time until the machine's deadline.
func (p *process) pause() time.Duration { return time.Duration(max(p.Deadline()-p.view.Now.Mono, 0)) }

// due lets the time pass until the machine's deadline.
func (p *process) due() *process {
	p.t.Helper()
	p.check(p.Deadline() != engine.Never, "it has no deadline")
	return p.pass(p.pause()).on(Due{})
}

func (p *process) written() *process { return p.on(Written{}) }

// expired moves the clock to where no domain of the credential can open any more.
func (p *process) expired() *process { return p.pass(17 * time.Minute) }

// hears answers the last query.
func (p *process) hears(reply *wire.ControlReply, err error) *process {
	p.t.Helper()
	p.check(len(p.asked) > 0, "it has asked nothing")
	q := p.asked[len(p.asked)-1]
	p.asked = p.asked[:len(p.asked)-1]
	return p.on(Answered{Query: q, Reply: reply, Err: err})
}

func (p *process) answer(reply *wire.ControlReply) *process { p.t.Helper(); return p.hears(reply, nil) }

func (p *process) fails(err error) *process { p.t.Helper(); return p.hears(nil, err) }

func (p *process) report() *recovery.Report { return p.Report(p.view) }

func (p *process) why() string { return p.Waiting(p.view).Why }

func (p *process) check(ok bool, format string, args ...any) {
	p.t.Helper()
	if !ok {
		p.t.Fatalf("%s (phase %#x, ended: %v)", fmt.Sprintf(format, args...), p.Phase(), p.ended)
	}
}

func (p *process) expect(phase Phase) *process {
	p.t.Helper()
	p.check(p.Phase() == phase, "want phase %#x", phase)
	return p
}

// says checks that a text contains want, or is empty if want is.
func (p *process) says(text, want string) {
	p.t.Helper()
	p.check(strings.Contains(text, want) && (want != "" || text == ""), "it says %q, want %q", text, want)
}

// outcome is what has become of a process that may have lost its place.
type outcome string

const (
	stays     outcome = "stays"
	waitsAnew outcome = "waits as an empty node"
	restarts  outcome = "ends, and is started again"
)

func (p *process) comesTo(want outcome) {
	p.t.Helper()
	got := stays
	switch {
	case errors.Is(p.ended, recovery.ErrRestartAsNew):
		got = restarts
	case p.ended != nil:
		got = "ends for good"
	case strings.Contains(p.logged, "has no place in a cluster"):
		got = waitsAnew
	}
	p.check(got == want, "it %s, want: it %s", got, want)
}

func member(id int) raft.Member {
	return raft.Member{NodeID: raft.NodeID(id), Incarnation: raft.Incarnation{byte(id)}}
}

// firstMarker is the marker of a first node that has not seen its domain open.
func firstMarker(domain raft.Domain) *restart.Marker {
	return &restart.Marker{
		Domain: domain, Seat: 2, PeerAddr: ownAddr, Incarnations: []raft.Member{member(2)},
		CredentialEnd: credentialEnd,
	}
}

// memberMarker is the marker of a member of an open domain with a roster.
func memberMarker(domain raft.Domain) *restart.Marker {
	k := firstMarker(domain)
	k.Opened, k.Roster = true, recovery.RosterOf(successorCredential())
	k.Home, k.MaxLeaseMillis, k.LongestLeaseMillis = k.Roster.Seats[1].Home, 30_000, 30_000
	return k
}

func initCredential(domain raft.Domain) *auth.BootstrapCredential {
	c := &auth.BootstrapCredential{Domain: domain, NotBeforeMillis: startMillis, NotAfterMillis: credentialEnd}
	for i, addr := range seatAddrs {
		c.Seats = append(c.Seats, auth.CredentialSeat{Seat: uint8(i + 1), PeerAddr: addr})
	}
	return c
}

func successorCredential() *auth.BootstrapCredential {
	c := initCredential(offeredDomain)
	c.Generation, c.TokenBase, c.MaxLeaseMillis = 1, 1<<40, 30_000
	c.Homes = [][16]byte{member(1).Incarnation, member(2).Incarnation, member(3).Incarnation}
	return c
}

// handedCredential is the credential that `ticketing cluster bootstrap --after-loss` makes for p.
func (p *process) handedCredential() *auth.BootstrapCredential {
	c := initCredential(offeredDomain)
	c.TokenBase, c.MaxLeaseMillis = 1<<40, 5000
	c.HandOver = &auth.CredentialHandOver{
		Incarnations: [][16]byte{member(1).Incarnation, p.Self.Incarnation, member(3).Incarnation},
		Overrides:    true, PriorLeaseMillis: 7000,
	}
	return c
}

// offer returns a request to this very process that brings c, which may be nil.
func (p *process) offer(c *auth.BootstrapCredential) Offer {
	p.t.Helper()
	request := &wire.ControlRequest{Self: wire.PeerPair{Incarnation: p.Self.Incarnation}}
	if c != nil {
		var err error
		request.Credential, err = c.Mint(p.cfg.Secrets)
		p.check(err == nil, "%v", err)
	}
	return Offer{Request: request}
}

func rejected(reason raft.Reason) *wire.ControlReply {
	return &wire.ControlReply{Code: wire.ControlRejected, Reason: uint8(reason), Text: reason.Error()}
}

func notLeader(leader string) *wire.ControlReply {
	return &wire.ControlReply{Code: wire.ControlNotLeader, Leader: leader, Text: raft.ErrNotLeader.Error()}
}

// done is the leader's answer to a prepare, a join or a rejoin.
func done() *wire.ControlReply {
	return &wire.ControlReply{
		Code: wire.ControlDone, Domain: ownDomain, Seat: 2, Member: wire.PeerPair{NodeID: 7}, PeerAddr: ownAddr,
		ExpiresMillis: credentialEnd,
	}
}

// leaderStatus is the status of a leader that has not heard seat 2 for 10 s, after some changes.
func leaderStatus(changes ...func(*nodestatus.Status)) *wire.ControlReply {
	status := nodestatus.Status{Term: new(uint64(1)), Members: []nodestatus.Member{
		{Seat: 1, Role: "voter", PeerAddr: leaderAddr, LastHeardMs: new(int64(0))},
		{Seat: 2, Role: "learner", PeerAddr: "n4:5325"},
		{Seat: 2, Role: "voter", PeerAddr: ownAddr, LastHeardMs: new(int64(10_000))},
	}}
	for _, change := range changes {
		change(&status)
	}
	data, _ := json.Marshal(status)
	return &wire.ControlReply{Code: wire.ControlDone, Domain: ownDomain, Seat: 1, Leader: leaderAddr, Data: data}
}

// The functions below return a process that has just entered a phase.

func seeking(t *testing.T, options ...option) *process {
	return start(t, EmptyRoute(2, seatAddrs), options...)
}

func preparing(t *testing.T, options ...option) *process {
	return seeking(t, options...).due().answer(leaderStatus()).expect(Preparing)
}

func reserving(t *testing.T, options ...option) *process {
	return preparing(t, options...).answer(done()).expect(Reserving)
}

func claiming(t *testing.T, options ...option) *process {
	return reserving(t, options...).written().answer(leaderStatus()).expect(Claiming)
}

func rejoining(t *testing.T, options ...option) *process {
	return start(t, Route{
		Path: Rejoin, Domain: ownDomain, Seat: 2, PeerAddr: ownAddr, LookAt: seatAddrs, CredentialEnd: credentialEnd,
		Marker: memberMarker(ownDomain),
	}, options...)
}

func admitted(t *testing.T, options ...option) *process {
	p, reply := rejoining(t, options...).written().due(), done()
	reply.Member.Incarnation = p.Self.Incarnation
	return p.answer(reply).expect(Admitted)
}

func inRaft(t *testing.T, options ...option) *process {
	return admitted(t, options...).written().expect(Member)
}

// byCommand is a first node with a credential of `ticketing cluster bootstrap`.
func byCommand(t *testing.T, options ...option) *process {
	p := seeking(t, options...)
	return p.on(BootstrapOffered(p.offer(p.handedCredential()))).expect(Founding)
}

// bySuccession is a first node of a successor.
func bySuccession(t *testing.T, options ...option) *process {
	options = slices.Insert(options, 0, withMarker(memberMarker(ownDomain)))
	return start(t, BootstrapRoute(successorCredential(), raft.CredentialID{1}, 2), options...)
}

// proposal is what seat 1 proposes to a first node.
func (p *process) proposal() *raft.InitialConfig {
	r := &p.Route
	c := &raft.InitialConfig{
		Domain: r.Domain, TokenBase: r.Bootstrap.TokenBase, NotAfterMillis: r.CredentialEnd, Credential: r.Credential,
	}
	for i, m := range []raft.Member{member(1), p.Self, member(3)} {
		c.Members = append(c.Members, raft.MemberInfo{Member: m, Seat: raft.Seat(i + 1), PeerAddr: seatAddrs[i]})
	}
	return c
}

func (p *process) proposedTo() *process { return p.on(Proposed{p.proposal()}) }

func (p *process) acceptedBy(seat int) *process {
	return p.on(Accepted{raft.Accepted{Hash: p.proposal().Hash(), Acceptor: member(seat)}})
}

// opening takes a first node into the Raft of its domain.
func (p *process) opening() *process {
	return p.proposedTo().acceptedBy(1).acceptedBy(3).written().expect(Opening)
}
