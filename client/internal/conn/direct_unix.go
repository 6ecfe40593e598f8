//go:build unix

package conn

import (
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// NewDirectWrite returns a write that never blocks, or nil if conn is no plain TCP connection.
func NewDirectWrite(conn net.Conn) DirectWrite {
	raw := socketOf(conn)
	if raw == nil {
		return nil
	}
	// One closure for all writes, so that a write allocates nothing. They never overlap: see Conn.writing.
	var p []byte
	var n int
	var writeErr error
	try := func(fd uintptr) bool {
		n, writeErr = writeSocket(int(fd), p)
		return true
	}
	return func(b []byte) (int, error) {
		p = b
		err := raw.Write(try)
		p = nil
		switch {
		case err != nil:
			return 0, err
		case writeErr == unix.EAGAIN || writeErr == unix.EINTR:
			return 0, nil
		case writeErr != nil:
			return 0, writeErr
		}
		return n, nil
	}
}

// newDirectRead returns the Read of conn with readSocket as its system call, or the Read of conn itself if that is no
// plain TCP connection.
func newDirectRead(conn net.Conn) func([]byte) (int, error) {
	raw := socketOf(conn)
	if raw == nil {
		return conn.Read
	}
	var p []byte
	var n int
	var readErr error
	try := func(fd uintptr) bool {
		n, readErr = readSocket(int(fd), p)
		return readErr != unix.EAGAIN // A read that does not block is not interrupted.
	}
	return func(b []byte) (int, error) {
		p = b
		switch err := raw.Read(try); {
		case err != nil:
			return 0, err
		case readErr != nil:
			return 0, os.NewSyscallError("read", readErr)
		case n == 0:
			return 0, io.EOF
		}
		return n, nil
	}
}

// socketOf returns nil if conn is no plain TCP connection.
func socketOf(conn net.Conn) syscall.RawConn {
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}
