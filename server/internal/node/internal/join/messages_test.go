package join

import (
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/nodestatus"
)

// The exit code is the same for several causes, so operators and tests of real clusters tell them apart by these words.
func TestAProcessSaysWhyItEndsOrWaits(t *testing.T) {
	taken := rejected(raft.ReasonSeatTaken)
	taken.Text = raft.ReasonSeatTaken.Error()
	p := rejoining(t).written().due().answer(taken)
	p.says(p.logged, "seat 2 cannot be taken again")
	p.says(p.logged, "seat taken by another process")

	elsewhere := leaderStatus(func(s *nodestatus.Status) { s.Members[2].PeerAddr = "n5:5325" })
	p = seeking(t).due().answer(elsewhere)
	p.says(p.why(), "a cluster runs, and its seat 2 is at n5:5325")

	p.says(errRefounding.Error(), "the cluster is being refounded")
}
