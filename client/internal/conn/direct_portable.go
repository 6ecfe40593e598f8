//go:build unix && (!linux || race)

package conn

import "syscall"

// These calls tell the race detector that what is read from a socket comes after what was written to one.

func readSocket(fd int, p []byte) (int, error)  { return syscall.Read(fd, p) }
func writeSocket(fd int, p []byte) (int, error) { return syscall.Write(fd, p) }
