package clustercmd

import (
	"encoding/json"
	"strings"
	"testing"

	"ticketing.internal/server/admin"
)

func TestAMoveIsDoneOnlyWhenTheOldMemberHasLeftTheSeat(t *testing.T) {
	const (
		other     = `{"seat": 1, "peer_addr": "other:5325"}`
		oldMember = `{"seat": 2, "peer_addr": "old:5325"}`
		newMember = `{"seat": 2, "peer_addr": "new:5325"}`
	)
	move := seatMove{Seat: 2, PeerAddr: "new:5325"}
	for name, test := range map[string]struct {
		members []string
		want    bool
	}{
		"the new node has not come":       {[]string{other, oldMember}, false},
		"both have the seat":              {[]string{other, oldMember, newMember}, false},
		"both, in the other order":        {[]string{other, newMember, oldMember}, false},
		"nobody has the seat":             {[]string{other}, false},
		"the old member has left":         {[]string{other, newMember}, true},
		"the new node has been restarted": {[]string{other, newMember, newMember}, true},
	} {
		var status admin.Status
		if err := json.Unmarshal([]byte(`{"members": [`+strings.Join(test.members, ",")+`]}`), &status); err != nil {
			t.Fatal(err)
		}
		if got := move.isDone(&status); got != test.want {
			t.Errorf("%s: isDone is %t, want %t", name, got, test.want)
		}
	}
}
