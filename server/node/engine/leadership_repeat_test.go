package engine

import (
	"testing"

	"ticketing.internal/wire"
)

func TestARepeatedHintHasNoTerm(t *testing.T) {
	h := newHost(t)
	h.Leadership = Leadership{Leader: "a:1", Term: 7}
	c := h.session()
	for _, want := range []uint64{7, 0, 0} {
		c.sends(askNodes(1))
		var r wire.Reply
		_, err := wire.DecodeReply(c.took(), &r)
		if r.Op != wire.OpMoved || string(r.Text) != "a:1" || r.Token != want {
			t.Errorf("got %+v, %v; want an M with the term %d", r, err, want)
		}
	}
}
