//go:build unix

package servercmd

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"ticketing.internal/auth"
)

const (
	socketName = "reload.socket"
	// reloadPatience is how long a reload may take. A node that restarts itself is back within maxRestartSpacing.
	reloadPatience = 30 * time.Second
	retryPause     = 100 * time.Millisecond

	// Limits, in bytes.
	maxReloadedFile  = 1 << 20 // LoadCredential has the same limit.
	maxReloadRequest = 16 << 20
	maxReloadAnswer  = 64 << 10
)

// reloadRequest is what the privileged step sends, as JSON. After an upgrade the step is newer than the server, so
// the fields of the request and of the answer must keep their meaning.
type reloadRequest struct {
	Files     map[string]sentFile
	Variables auth.Environment // systemd would start the server with these settings now.
}

// sentFile is one of reloadedFiles. Only the server knows whether it needs the file.
type sentFile struct {
	Exists      bool
	Content     []byte
	Problem     string // Problem says why the file was not read, and what to do.
	OtherSource string // OtherSource says where the unit takes the file from instead.
}

// reloadAnswer is what the server sends back.
type reloadAnswer struct {
	Error    string // Error is empty if the files are in use.
	Warnings []string
}

// reloadCall is a request that waits for its answer.
type reloadCall struct {
	request reloadRequest
	conn    net.Conn
}

func (c reloadCall) reply(answer reloadAnswer) {
	c.conn.SetDeadline(time.Now().Add(time.Second))
	_ = json.NewEncoder(c.conn).Encode(answer) // A step that gets no answer asks again.
	c.conn.Close()
}

// reloadSocket accepts the requests of root for as long as the program runs. A request that still waits when the node
// restarts itself gets no answer, and the step sends it to the next program.
type reloadSocket struct {
	listener *net.UnixListener
	calls    chan reloadCall
}

// listenForReloads opens the socket in folder. Its file stays when the process restarts itself, which tells the step
// to wait.
func listenForReloads(folder string) (*reloadSocket, error) {
	path := filepath.Join(folder, socketName)
	fresh := path + ".new"
	os.Remove(fresh)
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: fresh})
	if err != nil {
		return nil, err
	}
	listener.SetUnlinkOnClose(false)
	// The step is root without capabilities, so it needs the permission of others.
	if err := errors.Join(os.Chmod(fresh, 0o666), os.Rename(fresh, path)); err != nil {
		listener.Close()
		return nil, err
	}
	s := &reloadSocket{listener: listener, calls: make(chan reloadCall)}
	go s.accept()
	return s, nil
}

// requests returns the calls to answer. A nil socket has none.
func (s *reloadSocket) requests() <-chan reloadCall {
	if s == nil {
		return nil
	}
	return s.calls
}

func (s *reloadSocket) accept() {
	for {
		conn, err := s.listener.AcceptUnix()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // There may be no descriptor left.
			<-time.After(retryPause)
		case !s.passOn(conn):
			conn.Close()
		}
	}
}

// passOn reads a request of root, and reports whether the server has taken it.
func (s *reloadSocket) passOn(conn *net.UnixConn) bool {
	if caller, err := peerOf(conn); err != nil || caller.uid != 0 {
		return false
	}
	call := reloadCall{conn: conn}
	conn.SetDeadline(time.Now().Add(reloadPatience))
	if err := json.NewDecoder(io.LimitReader(conn, maxReloadRequest)).Decode(&call.request); err != nil {
		return false
	}
	s.calls <- call
	return true
}

// process is the other end of a socket, as the kernel names it.
type process struct {
	pid int
	uid uint32
}
