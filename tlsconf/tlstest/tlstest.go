// Package tlstest writes certificates for tests. The files are removed when the test ends.
package tlstest

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ticketing.internal/tlsconf"
)

// Authority is a certificate authority of a test.
type Authority struct {
	File string // File is the path of the authority's certificate, in PEM.

	t      testing.TB
	issuer *tlsconf.Authority
}

// Files are the paths of a certificate, of its key and of its authority's certificate, all in PEM.
type Files struct {
	Cert, Key, CA string
}

// NewAuthority makes an authority that is valid from 1990 to 2120, and so also in the fake time of testing/synctest.
func NewAuthority(t testing.TB, name string) *Authority {
	t.Helper()
	issuer, err := tlsconf.NewAuthority(name, newYear(1990), newYear(2120))
	must(t, err)
	return &Authority{File: write(t, t.TempDir(), "ca.pem", issuer.KeyPair().Cert), t: t, issuer: issuer}
}

// Issue writes a certificate and its key. What the subject leaves out is that of a node on loopback, which is valid
// for as long as the authority.
func (a *Authority) Issue(subject tlsconf.Subject) Files {
	a.t.Helper()
	subject.Name = cmp.Or(subject.Name, "test")
	subject.Usage = cmp.Or(subject.Usage, tlsconf.ForNode)
	subject.NotBefore = cmp.Or(subject.NotBefore, newYear(1990))
	subject.NotAfter = cmp.Or(subject.NotAfter, newYear(2120))
	if subject.Hosts == nil {
		subject.Hosts = []string{"127.0.0.1", "::1", "localhost"}
	}
	pair, err := a.issuer.Issue(subject)
	must(a.t, err)
	dir := a.t.TempDir()
	return Files{Cert: write(a.t, dir, "cert.pem", pair.Cert), Key: write(a.t, dir, "key.pem", pair.Key), CA: a.File}
}

// New writes a certificate of a new authority, for these hosts. Without hosts it is for loopback.
func New(t testing.TB, hosts ...string) Files {
	t.Helper()
	return NewAuthority(t, "test authority").Issue(tlsconf.Subject{Hosts: hosts})
}

// Pool returns a pool that trusts the authority.
func (f Files) Pool(t testing.TB) *x509.CertPool {
	t.Helper()
	text, err := os.ReadFile(f.CA)
	must(t, err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return pool
}

// Certificate returns the certificate and its key for a tls.Config.
func (f Files) Certificate(t testing.TB) tls.Certificate {
	t.Helper()
	certificate, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	must(t, err)
	return certificate
}

func newYear(year int) time.Time { return time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC) }

func write(t testing.TB, dir, name string, text []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	must(t, os.WriteFile(path, text, 0o600))
	return path
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
