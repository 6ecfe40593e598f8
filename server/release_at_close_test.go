package server

import (
	"testing"

	"ticketing.internal/wire"
)

// Each way in which a client can end its connection releases the lock, and the lock is held until then.
func TestReleaseAtClose(t *testing.T) {
	t.Parallel()
	endings := map[string]func(*testClient){
		"close":                 func(c *testClient) { c.Close() },
		"FIN without TLS's end": func(c *testClient) { c.tcp().Close() },
		"reset":                 (*testClient).reset,
		"FIN inside a frame or record": func(c *testClient) {
			c.tcp().Write([]byte{23, 3, 3, 0, 50, 1})
			c.tcp().Close()
		},
	}
	eachSocket(t, func(t *testing.T, start starter) {
		ts := start(nil, nil)
		for name, end := range endings {
			t.Run(name, func(t *testing.T) {
				holder, next := ts.session(t), ts.session(t)
				holder.send(acquire(1, "k", 0, 60_000))
				token := holder.expect(wire.OpGranted, 0, 1).Token
				request := wire.Request{Op: wire.OpReleaseAtClose, Owner: 1, Token: token, Key: []byte("k")}
				holder.send(wire.AppendRequest(nil, &request))
				if r := holder.expect(wire.OpNoted, 0, 1); r.Token != token {
					t.Errorf("the answer names token %d, want %d", r.Token, token)
				}
				next.send(join(acquire(2, "k", 30_000, 60_000), ping(3)))
				next.expect(wire.OpPong, 0, 3)

				end(holder)
				next.send(release(2, next.expect(wire.OpGranted, 0, 2).Token, "k"))
				next.expect(wire.OpReleased, 0, 2)
			})
		}
	})
}
