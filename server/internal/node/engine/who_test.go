package engine

import (
	"bytes"
	"strings"
	"testing"

	"ticketing.internal/auth"
	"ticketing.internal/lock"
	"ticketing.internal/server/nodestatus"
	"ticketing.internal/wire"
)

func TestOnlyANodeThatGrantsSaysWhoHoldsAKey(t *testing.T) {
	refuse := func(h *host, code wire.Busy) { h.Batch(func(lock.Time) { h.Manager.Refuse(code) }) }
	for name, test := range map[string]struct {
		prepare func(h *host)
		want    wire.Busy // With 0, the answer is an H.
	}{
		"serving":    {func(*host) {}, 0},
		"overloaded": {func(h *host) { refuse(h, wire.BusyOverloaded) }, 0},
		"draining":   {func(h *host) { h.Batch(h.Manager.Drain) }, wire.BusyShuttingDown},
		"recovering": {func(h *host) { h.why.Code = nodestatus.NotReadyRecovering }, wire.BusyRecovering},
		"deposed":    {func(h *host) { h.Batch(h.Manager.StepDown) }, wire.BusyNotLeader},
		"deposed in an overload": {func(h *host) {
			refuse(h, wire.BusyOverloaded)
			h.Batch(h.Manager.StepDown)
		}, wire.BusyOverloaded},
	} {
		h := newHost(t)
		c := h.session()
		test.prepare(h)
		r := c.ask(wire.Request{Op: wire.OpWho, Owner: 7, Key: []byte("k")})
		if (r.Op == wire.OpHolder) != (test.want == 0) || wire.Busy(r.Code) != test.want || r.Owner != 7 {
			t.Errorf("%s: the answer is %+v", name, r)
		}
	}
}

func TestAQuestionAllocatesNothing(t *testing.T) {
	h, name := newHost(t), []byte(strings.Repeat("n", wire.MaxName))
	c, nonce := h.connect()
	named := wire.Hello{Name: name}
	named.Proof = auth.ClientProof(nil, nonce, named.Nonce[:], nil, name)
	c.sends(wire.AppendHello(nil, &named), acquire(1, "k", 0))
	question := wire.AppendRequest(nil, &wire.Request{Op: wire.OpWho, Owner: 7, Key: []byte("k")})
	measure := func(questions int) float64 { // The test's own turn of the loop allocates.
		frames := bytes.Repeat(question, questions)
		return testing.AllocsPerRun(10, func() {
			c.in, c.out = frames, c.out[:0]
			h.turn()
		})
	}
	for why, wantsName := range map[nodestatus.NotReadyCode]bool{"": true, nodestatus.NotReadyRecovering: false} {
		h.why.Code = why
		if many, one := measure(100), measure(1); many > one || bytes.HasSuffix(c.out, name) != wantsName {
			t.Errorf("100 questions take %v allocations, and one takes %v. The answer is %q", many, one, c.out)
		}
	}
}
