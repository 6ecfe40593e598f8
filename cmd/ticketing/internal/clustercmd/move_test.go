package clustercmd

import (
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/server/admin"
	"ticketing.internal/wire"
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

func TestAMoveSaysHowItHasEnded(t *testing.T) {
	t.Parallel()
	const (
		atOld  = `{"members": [{"seat": 2, "peer_addr": "old:5325"}]}`
		atNew  = `{"members": [{"seat": 2, "peer_addr": "new:5325", "last_heard_ms": 1}]}`
		silent = `{"members": [{"seat": 2, "peer_addr": "new:5325"}]}`
	)
	for says, test := range map[string]struct {
		before, after string // The cluster leader has this status before and after it prepares the replacement.
		code          int
	}{
		"has joined":                     {atOld, atNew, cli.ExitOK},
		"has not joined":                 {atOld, atOld, cli.ExitNegative},
		"nothing was changed":            {atNew, atNew, cli.ExitOK},
		"The node there does not answer": {silent, silent, cli.ExitNegative},
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			var status atomic.Pointer[string]
			status.Store(&test.before)
			leader := scriptedNode(t, func(r *wire.ControlRequest) wire.ControlReply {
				if r.Kind == wire.ControlPrepare {
					status.Store(&test.after)
				}
				reply := agrees(r)
				reply.Data = []byte(*status.Load())
				return reply
			})
			runCluster(t, []string{withSecret, "TICKETING_NODES=a,new,c"}, "replace", "--seat", "2", "--peer", leader).
				Said(t, "the move", test.code, says)
		})
	}
}
