package client

import (
	"testing"
	"time"
)

func TestShortWaitOutlastsTheFirstDial(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.host("a:1", func(h *host) { h.hold = true })
		b := w.open("a:1")
		call := w.start(func() (*Ticket, error) { return b.Lock(w.Context(), "k", time.Millisecond, time.Minute) })
		r := w.next(h)
		w.pass(500 * time.Millisecond)
		call.pending()
		if err := r.shakeHands(h); err != nil {
			w.Fatal(err)
		}
		r.grant(r.acquire("k"), 1)
		call.granted()
	})
}
