package tlsconf

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

var notBefore, notAfter = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2120, 1, 1, 0, 0, 0, 0, time.UTC)

// authority issues certificates for tests.
type authority struct {
	*Authority
	pem []byte
}

func newAuthority(t *testing.T, name string) *authority {
	t.Helper()
	a, err := NewAuthority(name, notBefore, notAfter)
	if err != nil {
		t.Fatal(err)
	}
	return &authority{a, a.KeyPair().Cert}
}

// issue returns a certificate for name and its key, in PEM.
func (a *authority) issue(t *testing.T, name string) (cert, key []byte) {
	t.Helper()
	return a.issueBetween(t, name, notBefore, notAfter)
}

func (a *authority) issueBetween(t *testing.T, name string, from, to time.Time) (cert, key []byte) {
	t.Helper()
	pair, err := a.Issue(Subject{Name: name, Hosts: []string{name}, Usage: ForNode, NotBefore: from, NotAfter: to})
	if err != nil {
		t.Fatal(err)
	}
	return pair.Cert, pair.Key
}

func write(t *testing.T, path string, text []byte) string {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// serverFiles writes a certificate of a for name, and its key, into dir.
func serverFiles(t *testing.T, dir string, a *authority, name string) ServerFiles {
	t.Helper()
	cert, key := a.issue(t, name)
	return ServerFiles{Cert: write(t, filepath.Join(dir, "cert.pem"), cert), Key: write(t, filepath.Join(dir, "key.pem"), key)}
}

// session is what both ends make of one handshake.
type session struct {
	client, server       tls.ConnectionState
	clientErr, serverErr error
}

// handshake connects both configurations over loopback. A byte goes from the server to the client behind the
// handshake, for in TLS 1.3 the client learns only by reading that its certificate was refused.
func handshake(t *testing.T, client, server *tls.Config) (s session) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	left, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	right, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c, srv := tls.Client(left, client), tls.Server(right, server)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer right.Close()
		if s.serverErr = srv.Handshake(); s.serverErr == nil {
			s.server = srv.ConnectionState()
			srv.Write([]byte("x"))
		}
	}()
	_, s.clientErr = io.ReadFull(c, make([]byte, 1))
	s.client = c.ConnectionState()
	left.Close()
	<-done
	return s
}

func (s session) err() error { return errors.Join(s.clientErr, s.serverErr) }

// servedName returns the name in the certificate that a server with this configuration shows.
func servedName(t *testing.T, server *tls.Config) string {
	t.Helper()
	s := handshake(t, &tls.Config{InsecureSkipVerify: true}, server)
	if s.err() != nil {
		t.Fatal(s.err())
	}
	return s.client.PeerCertificates[0].Subject.CommonName
}
