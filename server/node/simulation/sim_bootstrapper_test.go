//go:build linux

package simulation

import (
	"ticketing.internal/auth"
	"ticketing.internal/raft"
	"ticketing.internal/server/internal/succession"
	"ticketing.internal/wire"
)

// waitWhenEmpty gives the machines with a seat TICKETING_WHEN_EMPTY=wait in place of their credential.
func (w *world) waitWhenEmpty() {
	for _, h := range w.seated() {
		h.waits, h.bootstrap = true, ""
	}
}

// seated returns the machines that had the seats at first.
func (w *world) seated() []*simHost { return w.hosts[:w.opt.voters] }

// seatAddrs is TICKETING_PEERS of the nodes that wait.
func (w *world) seatAddrs() (addrs []string) {
	for _, h := range w.seated() {
		addrs = append(addrs, h.peerAddr)
	}
	return addrs
}

// wipe ends the machine's process, and gives it an empty disk that has the faults of the old one.
func (h *simHost) wipe() {
	h.w.logf("== the disk of machine %d is wiped", h.index+1)
	if h.running != nil {
		h.running.crash(h.w.chance(500))
	}
	h.starts++ // so that no write of an earlier process arrives
	h.disk.files, h.disk.marker, h.disk.id = map[string][]byte{}, nil, 0
}

// simBootstrapper is an operator who runs `ticketing cluster bootstrap`. It takes the same steps as
// control.Client.Bootstrap.
type simBootstrapper struct {
	simFounder
	order   succession.Bootstrap
	until   int64 // when it gives up
	verdict succession.Verdict
	handed  *succession.Founding // that it has begun to hand over last
}

// bootstrap runs the command for so many ns at most.
func (w *world) bootstrap(order succession.Bootstrap, wait int64) *simBootstrapper {
	if order.Peers == nil {
		order.Peers = w.seatAddrs()
	}
	b := &simBootstrapper{simFounder: simFounder{w: w, reaches: w.hosts, gives: simHosts}, order: order}
	b.until = w.now + wait
	w.after(0, b.look)
	return b
}

// look surveys the seats, and does what the verdict says.
func (b *simBootstrapper) look() {
	w, survey := b.w, new(succession.Survey)
	if b.done = w.now > b.until; b.done {
		return
	}
	b.askAll(survey, b.order.Peers, func() {
		earlier := b.verdict
		b.verdict = b.order.Judge(survey)
		if b.verdict.Why != earlier.Why {
			w.logf("   bootstrap: %s", b.verdict.Why)
			w.check.heard(b.verdict.Why)
		}
		switch step := b.verdict.Step; {
		case step == succession.Runs, step == succession.Refuse:
			b.done = true
		case step == succession.Silent, step == succession.Wait:
			w.after(250*ms, b.look)
		case !b.verdict.Confirms(&earlier):
			w.after(2*sec, b.look)
		case step == succession.Restart:
			w.cover["a bootstrap has processes restart"]++
			b.send(b.order.Restarts(&b.verdict))
		default:
			b.start()
		}
	})
}

// start makes the credential, and hands it to as many seats as the command lives for.
func (b *simBootstrapper) start() {
	w := b.w
	if w.waiting != nil && !w.waiting.mayOmitPause() {
		b.order.NoPause = false
	}
	var err error
	if b.handed, err = b.order.Found(&b.verdict, w.secrets, w.freshDomain(), w.wall()); err != nil {
		w.fail("credential", "%v", err)
	}
	requests := b.handed.Handovers
	if b.gives < len(requests) {
		requests, b.until = requests[:b.gives], 0
	}
	b.send(requests)
}

// send puts the requests one after the other until one fails, and then looks again.
func (b *simBootstrapper) send(requests []succession.Handover) {
	again := func() {
		b.verdict = succession.Verdict{}
		b.w.after(250*ms, b.look)
	}
	if len(requests) == 0 {
		again()
		return
	}
	if r := requests[0].Request; r.Kind == wire.ControlStartOver {
		b.w.startsOver = append(b.w.startsOver, r.Self.Incarnation)
	}
	b.ask(requests[0].Addr, requests[0].Request, func(reply *wire.ControlReply, err error) {
		if err == nil && reply.Code == wire.ControlDone {
			b.send(requests[1:])
			return
		}
		b.w.cover["a hand-over fails"]++
		again()
	})
}

// recklessBootstrap asks nobody. It returns the request that hands a new domain to the processes that run now, whatever
// their state. The nodes' own checks must keep that safe.
func (w *world) recklessBootstrap(maxLease uint32, overrides bool) *wire.ControlRequest {
	c := auth.BootstrapCredential{
		Domain: w.freshDomain(), AfterLoss: true, MaxLeaseMillis: maxLease,
		NotBeforeMillis: w.wall() - 60_000, NotAfterMillis: w.wall() + 20_000,
		HandOver: &auth.CredentialHandOver{Overrides: overrides},
	}
	c.TokenBase = raft.ClockTokenBase(c.NotAfterMillis)
	for i, h := range w.seated() {
		var incarnation raft.Incarnation
		if h.running != nil {
			incarnation = h.running.Member.Self.Incarnation
		}
		c.Seats = append(c.Seats, auth.CredentialSeat{Seat: uint8(i + 1), PeerAddr: h.peerAddr})
		c.HandOver.Incarnations = append(c.HandOver.Incarnations, incarnation)
	}
	text, err := c.Mint(w.secrets)
	if err != nil {
		w.fail("credential", "%v", err)
	}
	return &wire.ControlRequest{Kind: wire.ControlBootstrap, Credential: text}
}

// tellAll sends a request to every seat, and ignores the answers.
func (w *world) tellAll(request *wire.ControlRequest) {
	f := &simFounder{w: w, reaches: w.hosts}
	for _, addr := range w.seatAddrs() {
		f.ask(addr, request, func(*wire.ControlReply, error) {})
	}
}
