package server

import (
	"fmt"
	"testing"

	"ticketing.internal/auth"
	"ticketing.internal/wire"
)

// What follows the hello may arrive with it, in part or whole: a client that does not wait for the welcome, v0 with any client. Two
// writes are cut at every byte.
func TestHandshakeAndWhatFollowsCutAtEveryByte(t *testing.T) {
	t.Parallel()
	eachSocket(t, testHandshakeAndWhatFollowsCutAtEveryByte)
}

func testHandshakeAndWhatFollowsCutAtEveryByte(t *testing.T, start starter) {
	ts := start(nil, nil)
	cutEverywhere := func(t *testing.T, hello func(c *testClient) []byte, follows func(key string) []byte, check func(c *testClient, key string)) {
		cut, all := 1, 2
		defer func() {
			if t.Failed() {
				t.Logf("cut after %d of %d bytes", cut, all)
			}
		}()
		for ; cut < all; cut++ {
			c, key := ts.dial(t), fmt.Sprintf("%s-%03d", t.Name()[len(t.Name())-2:], cut)
			first := hello(c)
			stream := join(first, follows(key))
			all = len(stream)
			c.send(stream[:cut])
			c.send(stream[cut:])
			check(c, key)
			c.Close()
		}
	}
	t.Run("v1", func(t *testing.T) {
		cutEverywhere(t,
			func(c *testClient) []byte { return c.hello("", "eager") },
			func(key string) []byte { return join(acquire(1, key, 0, 5_000), ping(2), acquire(3, key, 0, 5_000)) },
			func(c *testClient, key string) {
				c.take(wire.WelcomeSize)
				c.expect(wire.OpGranted, 0, 1)
				c.expect(wire.OpPong, 0, 2)
				c.expect(wire.OpTimeout, 0, 3)
			})
	})
	t.Run("v0", func(t *testing.T) {
		cutEverywhere(t,
			func(c *testClient) []byte {
				digest := auth.LegacyDigest(nil, c.nonce)
				return append(digest[:], '\n')
			},
			func(key string) []byte { return join(acquireV0(key, 1, 60), releaseV0(key)) },
			func(c *testClient, key string) {
				c.expectGrant(key)
				c.expectLine("R" + key + "\n")
			})
	})
}
