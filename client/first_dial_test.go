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

// On a busy machine, the goroutine that dials may start long after the first call.
func TestShortWaitOutlastsALateFirstDial(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.host("a:1", func(h *host) { h.hold = true })
		late := make(chan struct{})
		b := w.openWith(Config{Addrs: []string{"a:1"}, Hooks: Hooks{Dial: func(string) { <-late }}}, nil)
		call := w.start(func() (*Ticket, error) { return b.Lock(w.Context(), "k", time.Millisecond, time.Minute) })
		w.pass(200 * time.Millisecond)
		close(late)
		r := w.next(h)
		if err := r.shakeHands(h); err != nil {
			w.Fatal(err)
		}
		w.pass(100 * time.Millisecond)
		call.pending()
		r.grant(r.acquire("k"), 1)
		call.granted()
	})
}
