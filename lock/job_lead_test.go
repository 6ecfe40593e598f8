package lock

import (
	"testing"
	"time"

	"ticketing.internal/wire"
)

func TestAClientOf0140CannotLead(t *testing.T) {
	f := newFixture(t, roomy)
	f.acquireFor(f.open("a"), 1, "n#lead.0", 0, 1000)
	if r := f.sink.replies[0]; r.Op != wire.OpError || wire.Failure(r.Code) != wire.InvalidKey {
		t.Errorf("its first key is answered %v, code %d", r.Op, r.Code)
	}
}

// A node of 0.15.0 has granted a key to a leader of 0.14.0, and then this node becomes the cluster leader.
func TestNobodyLeadsBesideALeaderOf0140(t *testing.T) {
	for _, held := range []string{"n#lead.0", "n#lead.1"} {
		for _, key := range []string{"n", "n#lead.1"} {
			f := newFixture(t, roomy)
			f.m.StepDown(f.now)
			f.m.Apply(f.now, &Command{Kind: KindGrant, Key: []byte(held), Owner: 7, LeaseMillis: 15_000})
			f.m.Lead(f.now)
			s := f.open("a")
			lead := wire.Request{Op: wire.OpLead, Owner: 1, Key: []byte(key), Lease: testLease}
			f.m.Acquire(f.now, s, &lead)
			f.want("1 T owner=1")

			f.pass(16 * time.Second)
			f.m.Acquire(f.now, s, &lead)
			f.want("1 A owner=1 token=102")
		}
	}
}
