package cluster

// The checks with which a node meets other processes. Those of its own way in are tested in package entry.

import (
	"strings"
	"testing"

	"ticketing.internal/auth"
	"ticketing.internal/lock"
	"ticketing.internal/raft"
	"ticketing.internal/server/node/internal/entry"
	"ticketing.internal/server/node/peer"
	"ticketing.internal/wire"
)

// caller returns a process of the node's own domain and version that has connected in a role.
func (n *loneNode) caller(role wire.PeerRole, sender raft.Member) *peer.Introduction {
	in := &peer.Introduction{Role: role, Own: n.Self, Seat: raft.Seat(sender.NodeID), Version: wire.PeerVersion}
	in.Domain, in.Sender = n.Plan.Domain, sender
	return in
}

func (n *loneNode) admits(in *peer.Introduction) (why peer.Refusal) {
	n.batch(func(lock.Time) { why = n.Admit(in) })
	return why
}

// answersAtOnce returns the answer to a request. It is empty if the request has gone into the log.
func (n *loneNode) answersAtOnce(from *peer.Introduction, r *wire.ControlRequest) (reply wire.ControlReply) {
	n.batch(func(now lock.Time) { n.Control(now, from, r, func(answer *wire.ControlReply) { reply = *answer }) })
	return reply
}

func rejoinRequest(seat int) *wire.ControlRequest {
	return &wire.ControlRequest{
		Kind: wire.ControlRejoin, Seat: uint8(seat), PeerAddr: addrOf(seat), ClientAddr: "asker:5225",
		Self: wire.PeerPair{Incarnation: [16]byte{99}}, Marker: []wire.PeerPair{peer.PairOf(voter(seat))},
	}
}

// A connection may have been let in before this process changed its domain, or before the domain needed a roster.
func TestRequestOnAnOutdatedConnection(t *testing.T) {
	n := newFirstNode(t, Config{}, false)
	n.entry.Route.Bootstrap.MaxLeaseMillis = 5000
	for name, test := range map[string]struct {
		role    wire.PeerRole
		domain  raft.Domain
		version uint16
		says    string
	}{
		"a joiner":                     {wire.PeerRoleJoin, ownDomain, wire.PeerVersion, "not the leader"},
		"a joiner of another domain":   {wire.PeerRoleJoin, otherDomain, wire.PeerVersion, "another domain"},
		"a joiner of an older version": {wire.PeerRoleJoin, ownDomain, wire.PeerVersionLowest, "needs peer protocol 3"},
		"an older command":             {wire.PeerRoleControl, raft.Domain{}, wire.PeerVersionLowest, "not the leader"},
	} {
		from := n.caller(test.role, raft.Member{})
		from.Domain, from.Version = test.domain, test.version
		if reply := n.answersAtOnce(from, rejoinRequest(2)); !strings.Contains(reply.Text, test.says) {
			t.Errorf("%s is told %q, want %q", name, reply.Text, test.says)
		}
	}
	if reply := n.answersAtOnce(nil, rejoinRequest(2)); !strings.Contains(reply.Text, "not the leader") {
		t.Errorf("a request without a connection is told %q", reply.Text)
	}
}

func TestJoinCredentialOfAnotherDomain(t *testing.T) {
	n := newLeader(t, 0, false)
	prepared := n.requests(&wire.ControlRequest{Kind: wire.ControlPrepare, Seat: 2, PeerAddr: "n4:5325"})
	join := auth.JoinCredential{
		Domain: otherDomain, Seat: 2, NodeID: prepared.Member.NodeID, PeerAddr: "n4:5325",
		NotAfterMillis: credentialEnd,
	}
	text, err := join.Mint(n.Transport.Secrets)
	if err != nil {
		t.Fatal(err)
	}
	admit := &wire.ControlRequest{Kind: wire.ControlAdmit, Credential: text, Self: peer.PairOf(voter(4))}
	if reply := n.requests(admit); !strings.Contains(reply.Text, "belongs to another cluster") {
		t.Errorf("the answer is %v, %q", reply.Code, reply.Text)
	}
}

func TestStatusNamesAReplacementOnlyWhileItIsPrepared(t *testing.T) {
	n := newLeader(t, 0, false)
	status := &wire.ControlRequest{Kind: wire.ControlStatus}
	n.requests(&wire.ControlRequest{Kind: wire.ControlPrepare, Seat: 2, PeerAddr: "n4:5325"})
	if reply := n.requests(status); reply.PeerAddr != "n4:5325" || reply.Member.NodeID != 4 {
		t.Errorf("it names %v at %q", reply.Member, reply.PeerAddr)
	}
	n.registry().Replacement.Newcomer.Incarnation = raft.Incarnation{4}
	if reply := n.answersAtOnce(nil, status); reply.PeerAddr != "" {
		t.Errorf("it offers the place of a learner at %q", reply.PeerAddr)
	}
}

func TestWhichRequestsShowACopyOrARestart(t *testing.T) {
	n := newFirstNode(t, Config{}, false)
	from := n.caller(wire.PeerRoleJoin, raft.Member{})
	n.answersAtOnce(from, &wire.ControlRequest{Kind: wire.ControlPrepare, Seat: 1, PeerAddr: addrOf(1)})
	if n.entry.FirstNodeRestarted() {
		t.Error("an operator's request counts as a restart")
	}
	n.answersAtOnce(from, rejoinRequest(2))
	if !n.entry.FirstNodeRestarted() || strings.Contains(n.log.String(), "copy") {
		t.Errorf("after the rejoin of another seat it logs %q", n.log.String())
	}
	n.answersAtOnce(nil, rejoinRequest(1))
	n.answersAtOnce(from, rejoinRequest(1))
	if !strings.Contains(n.log.String(), "client_addr=asker:5225") {
		t.Errorf("after a rejoin under its own address it logs %q", n.log.String())
	}
}

// A restarted first node must hear that its domain has opened, also from a node that has no leader.
func TestWhoSaysThatTheDomainIsOpen(t *testing.T) {
	follower := newLeader(t, 0, false)
	follower.step(2, raft.Message{Kind: raft.MsgAppendEntries, Term: follower.replica.state.Term + 1})
	follower.entry.Marker.Opened = false
	fromElsewhere := newFirstNode(t, Config{}, false)
	fromElsewhere.entry.Marker = markerOf(otherDomain)
	for name, test := range map[string]struct {
		n    *loneNode
		open bool
	}{
		"a follower":                        {follower, true},
		"a restarted node that has seen it": {newReturning(t, true), true},
		"a restarted node that has not":     {newReturning(t, false), false},
		"a first node":                      {newFirstNode(t, Config{}, false), false},
		"a first node with an older marker": {fromElsewhere, false},
	} {
		reply := test.n.answersAtOnce(nil, rejoinRequest(2))
		if (raft.Reason(reply.Reason) == raft.ReasonAlreadyOpen) != test.open {
			t.Errorf("%s answers %+v", name, reply)
		}
	}
}

func TestRefusalOfAnotherDomain(t *testing.T) {
	first, returning := newFirstNode(t, Config{}, false), newReturning(t, true)
	returning.entry.Marker.Earlier = []raft.Domain{otherDomain}
	handedOver := newFirstNode(t, Config{}, false)
	handedOver.entry.Route.Bootstrap.HandOver = &auth.CredentialHandOver{}
	usual, credential := raft.RefuseDomain.Error(), raft.CredentialID{9}
	for name, test := range map[string]struct {
		n          *loneNode
		role       wire.PeerRole
		domain     raft.Domain
		credential raft.CredentialID
		says       string
	}{
		"two credentials of init":   {first, wire.PeerRolePeer, otherDomain, credential, entry.SameCredential},
		"init meets a member":       {first, wire.PeerRolePeer, otherDomain, raft.CredentialID{}, usual},
		"the command meets init":    {handedOver, wire.PeerRolePeer, otherDomain, credential, usual},
		"a leftover credential":     {returning, wire.PeerRoleJoin, otherDomain, credential, entry.SpentCredential},
		"a member that has stayed":  {returning, wire.PeerRolePeer, otherDomain, credential, usual},
		"a rejoin that has stayed":  {returning, wire.PeerRoleJoin, otherDomain, raft.CredentialID{}, usual},
		"a credential that is news": {returning, wire.PeerRoleJoin, raft.Domain{0xee}, credential, usual},
	} {
		in := test.n.caller(test.role, voter(2))
		in.Domain, in.Credential = test.domain, test.credential
		if why := test.n.admits(in); why.Reason != raft.RefuseDomain || !strings.Contains(why.Text, test.says) {
			t.Errorf("%s: %+v, want %q", name, why, test.says)
		}
	}
}

// Only a node that has dialled this one with the same credential may be named among the first voters.
func TestWhoIsShownToABootstrap(t *testing.T) {
	for name, change := range map[string]func(*peer.Introduction){
		"it only asks":           func(in *peer.Introduction) { in.Role = wire.PeerRoleJoin },
		"it was dialled":         func(in *peer.Introduction) { in.Dialled = addrOf(3) },
		"it has no credential":   func(in *peer.Introduction) { in.Credential = raft.CredentialID{} },
		"this node was another":  func(in *peer.Introduction) { in.Own.NodeID = 0 },
		"it is in another place": func(in *peer.Introduction) { in.Receiver = voter(2) },
	} {
		n := newFirstNode(t, Config{}, false)
		n.introduce(2, voter(2))
		in := n.caller(wire.PeerRolePeer, voter(3))
		in.Credential = n.Plan.Credential
		change(in)
		if n.admits(in); n.Boot.AcceptedConfig() != nil {
			t.Errorf("%s, and is a first voter", name)
		}
	}
}

func TestWhatWasMeantForAnEarlierIdentity(t *testing.T) {
	n := newFirstNode(t, Config{}, false)
	earlier := n.caller(wire.PeerRolePeer, voter(2))
	earlier.Own = voter(9)
	n.batch(func(now lock.Time) {
		n.Refused(earlier, peer.Refusal{Reason: raft.RefuseRetired})
		heartbeat := raft.AppendMessage(nil, &raft.Message{Kind: raft.MsgAppendEntries, Term: 1})
		frame := &wire.PeerFrame{Type: wire.PeerType(raft.MsgAppendEntries), Body: heartbeat}
		if n.Receive(now, earlier, frame) == nil {
			t.Error("it takes a message for another member")
		}
	})
	if n.ended != nil {
		t.Errorf("it ends: %v", n.ended)
	}
}

func TestFramesThatDoNotDecode(t *testing.T) {
	n := newFirstNode(t, Config{}, false)
	for _, kind := range []wire.PeerType{
		wire.PeerTypeInitialConfig, wire.PeerTypeAccepted, wire.PeerType(raft.MsgAppendEntries),
	} {
		n.batch(func(now lock.Time) {
			if n.Receive(now, n.caller(wire.PeerRolePeer, voter(2)), &wire.PeerFrame{Type: kind}) == nil {
				t.Errorf("an empty frame of type %d is taken", kind)
			}
		})
	}
}

// A pre-vote names a term that may never be, and a process without a NodeID has no term. Neither may make its sender
// look like a restored copy later.
func TestWhichTermsCountAsShown(t *testing.T) {
	n := newLeader(t, 0, false)
	for _, kind := range []raft.MessageKind{raft.MsgPreVote, raft.MsgPreVoteReply} {
		body := raft.AppendMessage(nil, &raft.Message{Kind: kind, Term: 50})
		frame := &wire.PeerFrame{Type: wire.PeerType(kind), Body: body}
		n.batch(func(now lock.Time) {
			if err := n.Receive(now, n.caller(wire.PeerRolePeer, voter(2)), frame); err != nil {
				t.Fatal(err)
			}
		})
	}
	n.noteTerm(raft.Member{Incarnation: raft.Incarnation{9}}, 50)
	if len(n.shown) != 0 {
		t.Errorf("it remembers %v", n.shown)
	}
}
