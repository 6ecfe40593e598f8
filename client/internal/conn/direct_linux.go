//go:build !race

package conn

import (
	"syscall"
	"unsafe"
)

// The system calls of a caller that writes and reads for itself cannot block. So they do without the runtime's
// bookkeeping, which would wake its monitor thread for each request. That thread still wakes for the timer of lend.

func readSocket(fd int, p []byte) (int, error)  { return transfer(syscall.SYS_READ, fd, p) }
func writeSocket(fd int, p []byte) (int, error) { return transfer(syscall.SYS_WRITE, fd, p) }

func transfer(trap uintptr, fd int, p []byte) (int, error) {
	n, _, failed := syscall.RawSyscall(trap, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	if failed != 0 {
		return 0, failed
	}
	return int(n), nil
}
