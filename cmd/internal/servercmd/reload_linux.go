package servercmd

import (
	"errors"
	"net"
	"strconv"

	"golang.org/x/sys/unix"
)

// canReload says that this system has systemd.
const canReload = true

// exchangeFolders gives each of two folders the name of the other, in one step.
func exchangeFolders(a, b string) error {
	return unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE)
}

// dialWithoutLink connects to a socket in a folder of the server, which could have put a link in its place.
func dialWithoutLink(path string) (*net.UnixConn, error) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	var info unix.Stat_t
	if err := unix.Fstat(fd, &info); err != nil || info.Mode&unix.S_IFMT != unix.S_IFSOCK {
		return nil, errors.New("it is not a socket: restart the service")
	}
	return net.DialUnix("unix", nil, &net.UnixAddr{Name: "/proc/self/fd/" + strconv.Itoa(fd)})
}

// peerOf returns who has made the other end of conn.
func peerOf(conn *net.UnixConn) (process, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return process{}, err
	}
	var who *unix.Ucred
	closed := raw.Control(func(fd uintptr) {
		who, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err = errors.Join(closed, err); err != nil {
		return process{}, err
	}
	return process{pid: int(who.Pid), uid: who.Uid}, nil
}
