//go:build !unix

package conn

import "net"

// NewDirectWrite returns nil: every write is the writer goroutine's.
func NewDirectWrite(net.Conn) DirectWrite { return nil }

// newDirectRead returns the Read of conn.
func newDirectRead(conn net.Conn) func([]byte) (int, error) { return conn.Read }
