//go:build linux

package simulation

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"

	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/succession"
	"ticketing.internal/server/node/cluster"
	"ticketing.internal/server/node/peer"
	"ticketing.internal/wire"
)

var errSimNoAnswer = errors.New("no answer")

// simFounder is an operator who runs `ticketing cluster refound`.
type simFounder struct {
	w        *world
	reaches  []*simHost           // the machines that answer this operator
	gives    int                  // to so many seats the credential is handed, before the command is killed
	obstacle *succession.Obstacle // that the last survey has found
	done     bool
}

// refound runs the command against some machines.
func (w *world) refound(reaches []*simHost, gives int) *simFounder {
	f := &simFounder{w: w, reaches: reaches, gives: gives}
	f.survey(new(succession.Survey), func(first *succession.Survey) {
		w.after(2*sec, func() {
			f.survey(new(succession.Survey), func(second *succession.Survey) {
				if f.done = !second.Confirms(first); f.done {
					return
				}
				handovers, err := second.Found(w.secrets, w.freshDomain(), w.wall())
				if err != nil {
					w.fail("credential", "%v", err)
				}
				f.handOver(handovers[:min(f.gives, len(handovers))])
			})
		})
	})
	return f
}

// wall is the operator's clock, in Unix ms.
func (w *world) wall() int64 { return simEpoch + w.operatorSkew + w.now/ms }

func (w *world) freshDomain() (d raft.Domain) {
	binary.BigEndian.PutUint64(d[:], w.rng.Uint64())
	return d
}

// survey asks all seats, and calls then unless there is an obstacle.
func (f *simFounder) survey(s *succession.Survey, then func(*succession.Survey)) {
	var peers []string
	for _, h := range f.reaches {
		if h.waits || f.w.waiting == nil { // Where nodes wait, the operator has their TICKETING_PEERS.
			peers = append(peers, h.peerAddr)
		}
	}
	f.askAll(s, peers, func() {
		if f.obstacle = s.Obstacle(); f.obstacle == nil {
			then(s)
			return
		}
		f.w.logf("   refound: %s", f.obstacle.Why)
		f.w.check.heard(f.obstacle.Why)
		f.done = true
	})
}

// askAll asks peers and the seats that they name, and calls then when the survey is complete.
func (f *simFounder) askAll(s *succession.Survey, peers []string, then func()) {
	addrs := s.Unasked(peers)
	whole := len(s.Answers) + len(addrs)
	for _, addr := range addrs {
		f.ask(addr, &wire.ControlRequest{Kind: wire.ControlSurvey}, func(reply *wire.ControlReply, err error) {
			if s.Add(addr, reply, err, errors.Is(err, peer.ErrOlderNode), f.w.wall()); len(s.Answers) == whole {
				f.askAll(s, peers, then)
			}
		})
	}
	if len(addrs) == 0 {
		then()
	}
}

func (f *simFounder) handOver(handovers []succession.Handover) {
	if f.done = len(handovers) == 0; f.done {
		return
	}
	f.ask(handovers[0].Addr, handovers[0].Request, func(reply *wire.ControlReply, err error) {
		if f.done = err != nil || reply.Code != wire.ControlDone; !f.done {
			f.handOver(handovers[1:])
		}
	})
}

// ask puts a request to the machine at addr, and calls then once, within 3 s.
func (f *simFounder) ask(addr string, request *wire.ControlRequest, then func(*wire.ControlReply, error)) {
	w, over := f.w, false
	once := func(reply *wire.ControlReply, err error) {
		if !over {
			over = true
			then(reply, err)
		}
	}
	w.after(3*sec, func() { once(nil, errSimNoAnswer) })
	w.after(w.delay(), func() {
		i := slices.IndexFunc(f.reaches, func(h *simHost) bool { return h.peerAddr == addr && h.running != nil })
		if i < 0 || f.reaches[i].dropsIncoming {
			once(nil, errSimNoAnswer)
			return
		}
		p := f.reaches[i].running
		if p.older {
			once(nil, peer.ErrOlderNode)
			return
		}
		p.do(func() {
			p.control(request, func(reply *wire.ControlReply) { w.after(w.delay(), func() { once(reply, nil) }) })
		})
	})
}

// foundRecklessly asks nobody. It hands a successor with the roster of a marker to some machines, whatever their state.
// The nodes' own checks must keep that safe.
func (w *world) foundRecklessly(of *simHost, to []*simHost, vacant ...raft.Seat) {
	k := of.disk.marker
	c := auth.BootstrapCredential{
		Domain: w.freshDomain(), AfterLoss: true, NotBeforeMillis: w.wall() - 60_000, NotAfterMillis: w.wall() + 30_000,
		Generation: k.Roster.Generation, MaxLeaseMillis: k.MaxLeaseMillis, TokenBase: raft.ClockTokenBase(w.wall()),
		Marked: k.Roster.Marked, VacantSeats: uint8(succession.SetOf(vacant...)),
	}
	for i, seat := range k.Roster.Seats {
		c.Seats = append(c.Seats, auth.CredentialSeat{Seat: uint8(i + 1), PeerAddr: seat.PeerAddr})
		c.Homes = append(c.Homes, seat.Home)
	}
	text, err := c.Mint(w.secrets)
	if err != nil {
		w.fail("credential", "%v", err)
	}
	f := &simFounder{w: w, reaches: to}
	for _, h := range to {
		if h.running != nil {
			self := peer.PairOf(h.running.Member.Self)
			request := &wire.ControlRequest{Kind: wire.ControlFound, Self: self, Credential: text}
			f.ask(h.peerAddr, request, func(*wire.ControlReply, error) {})
		}
	}
}

// olderDriver makes a node speak an older peer protocol.
type olderDriver struct {
	*cluster.Node
	version uint16
}

func (d olderDriver) Identity(other raft.Member) peer.Identity {
	id := d.Node.Identity(other)
	id.Version = d.version
	return id
}

// speakOlderVersion makes a process that has not entered yet one of an older version, if its machine has that. When
// such a program cannot read the format of the state file, the operator installs the new one.
func (p *simProcess) speakOlderVersion() {
	h, w := p.h, p.w
	if h.older && h.disk.format() > 2 {
		if !slices.ContainsFunc(w.check.rules, func(c *simRules) bool { return c.roster.recorded }) {
			w.fail("versions", "machine %d has a marker of format 3, and no roster is committed", h.index+1)
		}
		h.older = false
	}
	h.lacksMajority = h.lacksMajority && h.disk.format() < 4
	p.older, p.lacksMajority = h.older, h.lacksMajority
	if !p.older && !p.lacksMajority {
		return
	}
	driver := olderDriver{p.Member, wire.PeerVersionMajority - 1}
	if p.older {
		driver.version = wire.PeerVersionRoster - 1
	}
	p.Member.Transport = peer.New(driver, w.secrets, p.Engine.Log, rand.New(rand.NewPCG(w.rng.Uint64(), 1)))
}

// limitLeases gives the machines a bootstrap credential with a longest lease (ticketing cluster init --max-lease).
func (w *world) limitLeases(millis uint32) {
	for _, h := range w.hosts {
		c, _, err := auth.ParseBootstrap(w.secrets, h.bootstrap)
		if err != nil {
			continue
		}
		c.MaxLeaseMillis = millis
		if h.bootstrap, err = c.Mint(w.secrets); err != nil {
			w.fail("credential", "%v", err)
		}
	}
}
