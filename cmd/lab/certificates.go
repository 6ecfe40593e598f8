//go:build linux

package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"time"

	"ticketing.internal/tlsconf"
)

// certificates are the files that the servers of a scenario with TLS share.
type certificates struct{ cert, key, ca string }

func writeCertificates(dir string) (*certificates, error) {
	from, until := time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)
	authority, err := tlsconf.NewAuthority("compare", from, until)
	if err != nil {
		return nil, err
	}
	pair, err := authority.Issue(tlsconf.Subject{
		Name: "server", Hosts: []string{"127.0.0.1"}, Usage: tlsconf.ForNode, NotBefore: from, NotAfter: until,
	})
	if err != nil {
		return nil, err
	}
	c := &certificates{
		cert: filepath.Join(dir, "cert.pem"),
		key:  filepath.Join(dir, "key.pem"),
		ca:   filepath.Join(dir, "ca.pem"),
	}
	return c, errors.Join(
		os.WriteFile(c.cert, pair.Cert, 0o600),
		os.WriteFile(c.key, pair.Key, 0o600),
		os.WriteFile(c.ca, authority.KeyPair().Cert, 0o600),
	)
}

// client returns the configuration of a client, which is nil without certificates.
func (c *certificates) client() *tls.Config {
	if c == nil {
		return nil
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(readFile(c.ca)))
	return &tls.Config{RootCAs: trusted, ServerName: "127.0.0.1"}
}
