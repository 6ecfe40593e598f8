package peer

import (
	"errors"
	"strings"
	"testing"

	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/wire"
)

func TestPeersIntroduceThemselves(t *testing.T) {
	n := newNetwork(t)
	a, b := n.node(1), n.node(2)
	a.dials(b.target())
	at, from := b.await("admit").in, a.await("connected").in
	if at.Sender != member(1) || at.Receiver != member(2) || at.Domain != testDomain || at.Term != 3 ||
		at.Seat != 1 || at.ClientAddr != "client:1" || at.Credential != (raft.CredentialID{'c'}) || at.Dialled != "" || !at.Bound {
		t.Errorf("the accepting side knows %+v", at)
	}
	if from.Sender != member(2) || from.Receiver != member(1) || from.Seat != 2 || from.Dialled != b.at.String() || !from.Bound {
		t.Errorf("the dialing side knows %+v", from)
	}
	a.dials(Target{Addr: b.at.String()})
	if in := b.await("admit").in; in.Bound || !in.Receiver.IsZero() {
		t.Errorf("a connection to whoever is there is bound: %+v", in)
	}
	if in := a.await("connected").in; in.Bound || in.Sender != member(2) {
		t.Errorf("a connection to whoever is there is bound: %+v", in)
	}
}

func TestRefusedPeers(t *testing.T) {
	anybody := func(*Introduction) Refusal { return Refusal{} }
	for _, test := range []struct {
		name    string
		prepare func(dialer, acceptor *node)
		target  raft.Member
		reason  raft.Refusal
	}{
		{"another domain", func(d, _ *node) { d.id.Domain = raft.Domain{'x'} }, member(2), raft.RefuseDomain},
		{"meant for another process", func(_, _ *node) {}, member(9), raft.RefuseReceiver},
		{"regressed", func(_, a *node) { a.shown[member(1)] = 4 }, member(2), raft.RefuseRegressed},
		{"the term that was shown", func(_, a *node) { a.shown[member(1)] = 3 }, member(2), raft.RefuseNone},
		{"retired", func(_, a *node) {
			a.refuses = func(*Introduction) Refusal {
				return Refusal{Reason: raft.RefuseRetired, Voter: member(4), Text: "replaced"}
			}
		}, member(2), raft.RefuseRetired},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newNetwork(t)
			a, b := n.node(1), n.node(2)
			test.prepare(a, b)
			a.refuses = anybody // so that the acceptor's word is heard
			a.dials(Target{Member: test.target, Addr: b.at.String()})
			if got := b.await("admit").why.Reason; got != test.reason {
				t.Fatalf("refused as %v; want %v", got, test.reason)
			}
			if test.reason == raft.RefuseNone {
				return
			}
			got := a.await("refused")
			if got.why.Reason != test.reason || got.in.Dialled != b.at.String() || got.why.Voter.IsZero() != (test.reason != raft.RefuseRetired) {
				t.Errorf("the dialing side was told %+v", got)
			}
			b.says("another node was refused")
			a.says("another node refuses this one")
			b.await("admit") // it goes on trying
		})
	}
}

// Somebody else answers than the member that was dialled, and his refusal is lost. The dialing side does not stay with him.
func TestStrayConnectionIsNotKept(t *testing.T) {
	n := newNetwork(t)
	a, b := n.node(1), n.node(2)
	b.refuses = func(*Introduction) Refusal { return Refusal{} }
	a.dials(Target{Member: member(9), Addr: b.at.String()})
	b.await("admit")
	b.await("ended")
	b.await("admit")
	if a.has("connected") {
		t.Error("the connection was used")
	}
}

func TestDialerRefuses(t *testing.T) {
	n := newNetwork(t)
	a, b := n.node(1), n.node(2)
	a.refuses = func(in *Introduction) Refusal {
		if in.Dialled != "" {
			return Refusal{Reason: raft.RefuseRetired, Voter: member(5)}
		}
		return Refusal{}
	}
	a.dials(b.target())
	if h := b.await("refused"); h.why.Reason != raft.RefuseRetired || h.why.Voter != member(5) || h.in.Sender != member(1) {
		t.Errorf("the accepting side was told %+v", h)
	}
	b.await("ended")
	if a.has("connected") {
		t.Error("a refused connection is used")
	}
}

func TestClusterSecrets(t *testing.T) {
	for _, test := range []struct {
		name    string
		a, b    []string
		connect bool
	}{
		{"the same", []string{secretA}, []string{secretA}, true},
		{"another", []string{secretA}, []string{secretB}, false},
		{"rotation: the new one is known everywhere", []string{secretA, secretB}, []string{secretB, secretA}, true},
		{"rotation: one node has only the old one", []string{secretA, secretB}, []string{secretA}, true},
		{"rotation: made too early", []string{secretB, secretA}, []string{secretA}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newNetwork(t)
			a, b := n.node(1, test.a...), n.node(2, test.b...)
			a.dials(b.target())
			if test.connect {
				a.await("connected")
				b.await("admit")
				return
			}
			b.says("TICKETING_CLUSTER_SECRET")
			a.says("TICKETING_CLUSTER_SECRET")
			if a.has("connected") || a.has("refused") || b.has("admit") {
				t.Error("a peer without the secret was heard")
			}
			for _, p := range n.nodes { // SIGHUP
				p.batch(func(lock.Time) { p.Secrets = secretsOf(t, append(test.a, test.b...)...) })
			}
			a.await("connected")
		})
	}
}

func TestOwnProcessOnTheOtherSide(t *testing.T) {
	a := newNetwork(t).node(1)
	a.dials(Target{Addr: a.at.String()})
	a.says("this node has reached itself")
	if a.has("admit") {
		t.Error("it was let in")
	}
}

func TestNoVersionInCommon(t *testing.T) {
	p := newNetwork(t).node(1)
	hello := wire.PeerHello{Role: wire.PeerRolePeer, Domain: testDomain, Self: PairOf(member(2))}
	for _, test := range []struct {
		lowest, highest uint16
		says            string
	}{{9, 10, "refusing side has 8 to 8, the other 9 to 10"}, {7, 7, "refusing side has 8 to 8, the other 7 to 7"}} {
		hello.Lowest, hello.Version = test.lowest, test.highest
		h := p.connect(member(2))
		h.say(wire.PeerTypeHello, string(wire.AppendPeerHello(nil, &hello)))
		f, _ := h.next()
		var why *UnprovedRefusal
		if err := h.Handshake.Receive(&f); !errors.As(err, &why) || why.Reason != raft.RefuseVersion || !strings.Contains(why.Text, test.says) {
			t.Errorf("refused with %v; want %q", err, test.says)
		}
	}
	hello.Version = 9 // a newer one that still speaks ours
	h := p.connect(member(2))
	h.say(wire.PeerTypeHello, string(wire.AppendPeerHello(nil, &hello)))
	if f, _ := h.next(); f.Type != wire.PeerTypeHelloReply {
		t.Errorf("answered %+v", f)
	}
}

// A stranger at a peer's address says "retired" wherever it can. Nobody may believe it.
func TestForgedRefusals(t *testing.T) {
	body := string(append(wire.AppendPeerRefusal(nil, &wire.PeerRefusal{Reason: uint8(raft.RefuseRetired)}), make([]byte, wire.PeerProofSize)...))
	for name, play := range map[string]func(h *byHand){
		"in place of its Hello": func(h *byHand) {},
		"in place of its Proof": func(h *byHand) {
			if f, _ := h.next(); f.Type != wire.PeerTypeHello {
				t.Error(f.Type)
			}
			reply := wire.PeerHello{
				Version: wire.PeerVersion, Lowest: wire.PeerVersionLowest, Role: wire.PeerRolePeer, Domain: testDomain, Self: PairOf(member(2)), Expected: PairOf(member(1)),
			}
			h.say(wire.PeerTypeHelloReply, string(wire.AppendPeerHello(nil, &reply)))
			h.next()
		},
		"slipped in after both Proofs": func(h *byHand) {
			h.Accept(nil)
			if err := h.shakeHands(); err != nil {
				t.Error(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNetwork(t)
			p, who := n.node(1), n.listen(member(2))
			p.dials(who)
			h := n.accept(who)
			play(h)
			h.say(wire.PeerTypeRefuse, body)
			h.expectEnd()
			n.accept(who) // it goes on trying
			if p.has("refused") {
				t.Error("it was believed")
			}
		})
	}
}

func TestProvedRefusalIsTakenAtItsWord(t *testing.T) {
	p := newNetwork(t).node(1)
	h := p.dialled(member(2))
	why := Refusal{Reason: raft.RefuseRetired, Voter: member(7), Text: "seat 1"}
	h.refuse(why)
	h.speak()
	if got := p.await("refused"); got.why != why {
		t.Errorf("told %+v", got.why)
	}
}

func TestHalfOpenHandshakesEnd(t *testing.T) {
	p := newNetwork(t).node(1)
	hello := frameBytes(wire.PeerTypeHello, string(wire.AppendPeerHello(nil, &wire.PeerHello{
		Version: wire.PeerVersion, Lowest: wire.PeerVersionLowest, Role: wire.PeerRolePeer, Domain: testDomain, Self: PairOf(member(2)),
	})))
	for _, size := range []int{0, 1, wire.PeerHeaderSize, len(hello) - 1, len(hello)} {
		began := p.net.now
		h := p.connect(member(2))
		h.end.write(hello[:size])
		h.expectEnd()
		if took := p.net.now - began; took < int64(HandshakeLimit) || took > int64(HandshakeLimit+HandshakeLimit/10) {
			t.Errorf("with %d bytes it ends after %d ns", size, took)
		}
	}
	if p.has("admit") {
		t.Error("one was let in")
	}
}

func TestNothingButHandshakesBeforeTheProof(t *testing.T) {
	p := newNetwork(t).node(1)
	for name, bytes := range map[string][]byte{
		"Raft":         frameBytes(wire.PeerTypePreVote, string(raft.AppendMessage(nil, &raft.Message{Kind: raft.MsgPreVote, Term: 1}))),
		"Proof":        frameBytes(wire.PeerTypeProof, string(make([]byte, 100))),
		"Control":      frameBytes(wire.PeerTypeControl, "\x01"),
		"a long Hello": frameBytes(wire.PeerTypeHello, string(make([]byte, wire.MaxPeerBodyBeforeProof+1))),
		"HTTP":         []byte("GET / HTTP/1.1\r\n\r\n"),
		"TLS":          {0x16, 0x03, 0x01, 0x02, 0x00, 1, 0, 1, 0xfc, 3, 3, 1, 2, 3, 4, 5, 6, 7, 8},
	} {
		h := p.connect(member(2))
		h.end.write(bytes)
		if types := h.expectEnd(); len(types) != 0 || h.end.other.closed {
			t.Errorf("%s: answered %v, and what is on its way would reset the connection: %v", name, types, h.end.other.closed)
		}
	}
	p.says("a frame that has no place here")
	p.says("TLS on the peer port, which is plaintext")
	if p.has("received") || p.has("control") {
		t.Error("a frame was handled")
	}
}

func TestProofsOfAnotherRoleSideOrSession(t *testing.T) {
	p := newNetwork(t).node(1)
	for name, spoil := range map[string]func(*Handshake){
		"side":    func(h *Handshake) { h.own, h.other = h.other, h.own },
		"role":    func(h *Handshake) { h.own, _ = keysOf(wire.PeerRoleControl) },
		"session": func(h *Handshake) { h.transcript.Binding = []byte{1} },
	} {
		h := p.connect(member(2))
		h.Dial(wire.PeerRolePeer, raft.Member{}, nil)
		spoil(&h.Handshake)
		if err := h.shakeHands(); !errors.Is(err, ErrSecret) {
			t.Errorf("another %s: answered %v", name, err)
		}
	}
}

// A cluster leader of 0.16.0 marks the roster only if every voter has sent this flag. With an unmarked roster, two
// nodes of three do not recover from a power cut.
func TestProofSaysThatTheNodeRefoundsByMajority(t *testing.T) {
	h := newNetwork(t).node(1).connect(member(2))
	h.Dial(wire.PeerRolePeer, raft.Member{}, nil)
	if err := h.shakeHands(); err != nil {
		t.Fatal(err)
	}
	var proof wire.PeerProof
	if _, _, err := wire.DecodePeerProof(h.proof(), &proof); err != nil || !proof.RefoundsByMajority {
		t.Errorf("the proof is %+v: %v", proof, err)
	}
}

// A refusal whose text is its reason again, as an older node sends it, is said once.
func TestRefusalInWords(t *testing.T) {
	for _, test := range []struct {
		text, want string
	}{
		{"", "retired"},
		{"retired", "retired"},
		{"ask somebody else", "retired: ask somebody else"},
	} {
		why := Refusal{Reason: raft.RefuseRetired, Text: test.text}
		if got := (&ProvedRefusal{why}).Error(); got != "refused: "+test.want {
			t.Errorf("%q, want %q", got, test.want)
		}
	}
}

func TestARefusalWithoutProofCannotSteerATerminal(t *testing.T) {
	refusal := &UnprovedRefusal{Refusal{Text: "\x1b[2K\ndone"}}
	if got := refusal.Error(); strings.ContainsAny(got, "\x1b\n") || !strings.Contains(got, "done") {
		t.Errorf("the error is %q", got)
	}
}
