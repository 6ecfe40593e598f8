//go:build unix

package servertest

import (
	"io"
	"net"
	"strings"
	"testing"
)

func TestNoPortLogsAConnectionThatHangsUp(t *testing.T) {
	for _, options := range [][]Option{{Nodes(3)}, {Nodes(3), TLS()}} {
		n := Start(t, options...).Nodes[0]
		var sources []string
		for _, addr := range []string{n.Addr(), n.config.AdminListen, n.config.Cluster.PeerListen} {
			conn, err := net.Dial("tcp", addr)
			must(t, err)
			must(t, conn.(*net.TCPConn).CloseWrite())
			io.Copy(io.Discard, conn) // It ends when the node has dealt with the connection.
			conn.Close()
			sources = append(sources, conn.LocalAddr().String())
		}
		n.Kill()
		for _, source := range sources {
			if strings.Contains(n.Log(), source) {
				t.Errorf("the log names %s:\n%s", source, n.Log())
			}
		}
	}
}
