package cluster

import (
	"errors"
	"strings"
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/node/engine"
	"ticketing.internal/server/node/peer"
)

func TestLinkOfAContact(t *testing.T) {
	n := newLeader(t, 0, false)
	n.WatchLinks(func(error, bool) engine.LinkCode { return engine.LinkStalls })
	node := func(domain raft.Domain) *peer.Introduction {
		return &peer.Introduction{Introduction: raft.Introduction{Domain: domain}, Seat: 2}
	}
	long := errors.New(strings.Repeat("é", 1000))
	for _, test := range []struct {
		contact peer.Contact
		code    engine.LinkCode
		text    string
	}{
		{peer.Contact{Node: node(n.Plan.Domain)}, engine.LinkOK, ""},
		{peer.Contact{Node: node(raft.Domain{})}, engine.LinkOK, ""},
		{peer.Contact{Node: node(raft.Domain{0xff})}, engine.LinkOtherNode, "the node there is in another cluster"},
		{peer.Contact{Err: errors.New("slow"), Unresolved: true}, engine.LinkNoName, "slow"},
		{peer.Contact{Err: long}, engine.LinkStalls, strings.Repeat("é", maxLinkError)},
	} {
		test.contact.Addr = "n2:5325"
		n.Transport.Observe(n.engine.Now, test.contact)
		var status engine.Status
		n.describeLinks(&status, n.engine.Now.Mono)
		if l := status.Links; len(l) != 1 || l[0].Code != test.code || l[0].Error != test.text {
			t.Errorf("the links are %+v, want %s with %q", l, test.code, test.text)
		}
	}
}
