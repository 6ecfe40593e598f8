//go:build unix

package servertest

import (
	"io"
	"net"
	"strings"
	"testing"
)

func TestNoPortLogsAConnectionThatHangsUp(t *testing.T) {
	// The kernel may give one source port to two connections with different targets, and the log names the sources of
	// other nodes. A port that is bound before the connect is not shared.
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	for _, options := range [][]Option{{Nodes(3)}, {Nodes(3), TLS()}} {
		n := Start(t, options...).Nodes[0]
		var sources []string
		for _, addr := range []string{n.Addr(), n.config.AdminListen, n.config.Cluster.PeerListen} {
			conn, err := dialer.Dial("tcp", addr)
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
