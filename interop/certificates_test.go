package interop

import (
	"testing"

	"ticketing.internal/tlsconf"
	"ticketing.internal/tlsconf/tlstest"
)

// certificates are PEM files: a CA, another one, and a certificate of the first for localhost.
type certificates struct{ ca, otherCA, cert, key string }

func newCertificates(t *testing.T) certificates {
	t.Helper()
	files := tlstest.NewAuthority(t, "ca").Issue(tlsconf.Subject{Hosts: []string{"localhost"}, Usage: tlsconf.ForServer})
	other := tlstest.NewAuthority(t, "other ca")
	return certificates{ca: files.CA, otherCA: other.File, cert: files.Cert, key: files.Key}
}
