package clustercmd

import (
	"testing"

	"ticketing.internal/server/admin"
	"ticketing.internal/server/node/engine"
)

func TestAMoveIsDoneOnlyWhenTheOldMemberHasLeftTheSeat(t *testing.T) {
	var (
		move      = seatMove{Seat: 2, PeerAddr: "new:5325"}
		other     = engine.StatusMember{Seat: 1, PeerAddr: "other:5325"}
		oldMember = engine.StatusMember{Seat: 2, PeerAddr: "old:5325"}
		newMember = engine.StatusMember{Seat: 2, PeerAddr: "new:5325"}
	)
	for name, test := range map[string]struct {
		members []engine.StatusMember
		want    bool
	}{
		"the new node has not come":       {[]engine.StatusMember{other, oldMember}, false},
		"both have the seat":              {[]engine.StatusMember{other, oldMember, newMember}, false},
		"both, in the other order":        {[]engine.StatusMember{other, newMember, oldMember}, false},
		"nobody has the seat":             {[]engine.StatusMember{other}, false},
		"the old member has left":         {[]engine.StatusMember{other, newMember}, true},
		"the new node has been restarted": {[]engine.StatusMember{other, newMember, newMember}, true},
	} {
		if got := move.isDone(&admin.Status{Members: test.members}); got != test.want {
			t.Errorf("%s: isDone is %t, want %t", name, got, test.want)
		}
	}
}
