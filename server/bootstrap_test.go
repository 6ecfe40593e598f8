package server

import (
	"strings"
	"testing"
)

// Nodes of one bootstrap that were given different credentials are told so, whoever looks.
func TestBootstrapWithDifferentCredentials(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	mine := c.start(0, nil)
	c.mint([16]byte{9})
	theirs := c.start(2, nil)
	for ts, seat := range map[*testServer]string{mine: "3", theirs: "1"} {
		await(t, "the node of another credential to be named", func() bool {
			return strings.Contains(ts.Node.Ready().String(), "; the node of seat "+seat+" was given another credential than this one; all nodes of a new cluster need the same TICKETING_BOOTSTRAP")
		})
		await(t, "a log line that says what to do", func() bool {
			return strings.Contains(ts.log.String(), "another bootstrap credential: all nodes of a new cluster need the same TICKETING_BOOTSTRAP")
		})
	}
}
