package raft

import "slices"

// BootstrapConfig is what a node that takes part in a bootstrap knows by itself.
type BootstrapConfig struct {
	// Initial is the InitialConfig as far as the credential has it: no seat has an incarnation or a client address.
	Initial   InitialConfig
	AfterLoss bool   // of the credential
	Vacant    []Seat // that a successor opens without; all rules below are about the other seats, the founders

	Self        MemberInfo // NodeID = seat
	OtherDomain bool       // the process found a marker of another domain
	TokenMark   uint64     // that marker's, 0 without
}

// Accepted says that a node has accepted an InitialConfig. It is relayed unchanged.
type Accepted struct {
	Hash        [32]byte
	Acceptor    Member
	OtherDomain bool
	TokenMark   uint64
}

// Bootstrap decides when a new domain may begin: a pure state machine like Node, used once, before it. It holds the
// rules accept-once and unanimity; time, connections and the marker are its driver's.
//
//	b := NewBootstrap(cfg)
//	a peer is connected, has shown the credential and no other life:  b.PeerShown(info)
//	its connection ends:                                              b.PeerGone(member)
//	at each change, if c := b.Propose(); c != nil:                    handle c as if received, and send it to all
//	InitialConfig received: if b.Check(c):                            write the marker, fsync; then b.Accept(c)
//	Accepted received:                                                b.Record(a)
//	on each new connection and each second, to those not in Raft:     send every b.Known()
//	when s, ok := b.Start(); ok:                                      New(Config{Initial: s.Initial, ...})
type Bootstrap struct {
	cfg      BootstrapConfig // Initial has those who are connected, too
	proposed *InitialConfig
	accepted *InitialConfig
	known    []Accepted // of any hash; at most two for a seat
}

// Start is the outcome of a bootstrap.
type Start struct {
	Initial *InitialConfig
	// TokenBase is the largest of the credential's base and all acceptors' token marks.
	TokenBase uint64
	AfterLoss bool
}

// NewBootstrap returns the bootstrap of this process.
func NewBootstrap(cfg BootstrapConfig) *Bootstrap {
	b := &Bootstrap{cfg: cfg}
	for _, seat := range cfg.Vacant {
		b.cfg.Initial.Members[seat-1].Member.Incarnation = cfg.Initial.vacantIncarnation(seat)
	}
	b.PeerShown(cfg.Self)
	return b
}

// PeerShown notes that a peer is connected, has shown the credential, and has had no earlier life in the domain. Its peer address is the
// credential's.
func (b *Bootstrap) PeerShown(info MemberInfo) {
	if slices.Contains(b.cfg.Vacant, info.Seat) {
		return
	}
	for i := range b.cfg.Initial.Members {
		if m := &b.cfg.Initial.Members[i]; m.Seat == info.Seat && m.Member.NodeID == info.Member.NodeID {
			m.Member, m.ClientAddr = info.Member, info.ClientAddr
		}
	}
}

// PeerGone notes that the peer's connection has ended.
func (b *Bootstrap) PeerGone(m Member) {
	if info := b.cfg.Initial.find(m); info != nil && m != b.cfg.Self.Member {
		info.Member.Incarnation = Incarnation{}
	}
}

// Propose returns, on the founder in the lowest seat, the InitialConfig to send to all, once every peer has been
// shown; else nil. It returns the same one ever after.
func (b *Bootstrap) Propose() *InitialConfig {
	if b.proposed == nil && b.cfg.Initial.founders()[0] == b.cfg.Self.Member && b.cfg.Initial.valid() {
		c := b.cfg.Initial
		c.Members = slices.Clone(c.Members)
		b.proposed = &c
	}
	return b.proposed
}

// Check reports whether c can be accepted: it equals the credential, names this incarnation, and no other was accepted
// before. The driver writes the marker between Check and Accept.
func (b *Bootstrap) Check(c *InitialConfig) bool {
	given, own := &b.cfg.Initial, c.find(b.cfg.Self.Member)
	sameSeat := func(x, y MemberInfo) bool { return x.PeerAddr == y.PeerAddr && c.isVacant(x) == given.isVacant(y) }
	return c.valid() && c.Domain == given.Domain && c.TokenBase == given.TokenBase && c.NotAfterMillis == given.NotAfterMillis &&
		c.Credential == given.Credential &&
		slices.EqualFunc(c.Members, given.Members, sameSeat) &&
		own != nil && *own == b.cfg.Self && (b.accepted == nil || b.accepted.Hash() == c.Hash())
}

// Accept records this node's own acceptance of c, which passed Check.
func (b *Bootstrap) Accept(c *InitialConfig) {
	if !b.Check(c) {
		return
	}
	b.accepted = c
	b.Record(Accepted{Hash: c.Hash(), Acceptor: b.cfg.Self.Member, OtherDomain: b.cfg.OtherDomain, TokenMark: b.cfg.TokenMark})
}

// AcceptedConfig returns the InitialConfig that this node has accepted, or nil.
func (b *Bootstrap) AcceptedConfig() *InitialConfig { return b.accepted }

// Excludes reports whether the InitialConfig that this node has accepted gives m's NodeID to another process.
func (b *Bootstrap) Excludes(m Member) bool {
	return b.accepted != nil && slices.ContainsFunc(b.accepted.Members, func(i MemberInfo) bool { return i.Member.NodeID == m.NodeID && i.Member != m })
}

// maxKnown bounds the acceptances kept: those of this node's InitialConfig and a few of others'.
const maxKnown = 32

// Record notes an acceptance, this node's own or a relayed one, and reports whether it was new. One that contradicts an earlier
// acceptance of the same pair is ignored: a process accepts once.
func (b *Bootstrap) Record(a Accepted) (news bool) {
	if slices.ContainsFunc(b.known, func(k Accepted) bool { return k.Acceptor == a.Acceptor }) {
		return false
	}
	if len(b.known) == maxKnown {
		b.known = slices.DeleteFunc(b.known, func(k Accepted) bool { return k.Acceptor != b.cfg.Self.Member && !b.counts(k) })
	}
	if len(b.known) == maxKnown {
		return false
	}
	b.known = append(b.known, a)
	return true
}

// Known returns the acceptances to send, in the order in which they were learnt.
func (b *Bootstrap) Known() []Accepted { return slices.Clone(b.known) }

// Missing returns the seats that the bootstrap waits for: while this node has accepted nothing and somebody is not connected, those
// that are not connected; otherwise those whose acceptance of this node's InitialConfig is not known.
func (b *Bootstrap) Missing() []Seat {
	var away, undecided []Seat
	for i, m := range b.cfg.Initial.Members {
		if slices.Contains(b.cfg.Vacant, m.Seat) {
			continue
		}
		if m.Member.Incarnation == (Incarnation{}) {
			away = append(away, m.Seat)
		}
		if !slices.ContainsFunc(b.known, func(a Accepted) bool { return b.counts(a) && a.Acceptor == b.accepted.Members[i].Member }) {
			undecided = append(undecided, m.Seat)
		}
	}
	if b.accepted == nil && len(away) > 0 {
		return away
	}
	return undecided
}

// Start reports whether Raft may start: all have accepted the same InitialConfig.
func (b *Bootstrap) Start() (Start, bool) {
	if len(b.Missing()) > 0 {
		return Start{}, false
	}
	s := Start{Initial: b.accepted, TokenBase: b.accepted.TokenBase, AfterLoss: b.cfg.AfterLoss}
	for _, a := range b.known {
		if b.counts(a) {
			s.AfterLoss = s.AfterLoss || a.OtherDomain
			s.TokenBase = max(s.TokenBase, a.TokenMark)
		}
	}
	return s, true
}

// counts reports whether a is an acceptance of this node's InitialConfig by one of its members.
func (b *Bootstrap) counts(a Accepted) bool {
	return b.accepted != nil && a.Hash == b.accepted.Hash() && b.accepted.find(a.Acceptor) != nil
}
