//go:build unix

package listen

import (
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestAdviceFitsTheCause(t *testing.T) {
	for cause, want := range map[error]string{
		os.NewSyscallError("bind", syscall.EADDRINUSE):     "stop what uses the port",
		os.NewSyscallError("bind", syscall.EADDRNOTAVAIL):  "does not have that address",
		os.NewSyscallError("bind", syscall.EACCES):         "below 1024",
		os.NewSyscallError("socket", syscall.EAFNOSUPPORT): "choose another address",
		&net.DNSError{Name: "node1", IsNotFound: true}:     "does not resolve",
	} {
		if got := advice(&net.OpError{Op: "listen", Net: "tcp", Err: cause}); !strings.Contains(got, want) {
			t.Errorf("%v: the advice is %q, want %q", cause, got, want)
		}
	}
}
