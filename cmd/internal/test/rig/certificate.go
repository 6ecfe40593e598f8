//go:build unix

package rig

import (
	"net"
	"os"
	"testing"

	"ticketing.internal/tlsconf/tlstest"
)

// Certificate writes a certificate for 127.0.0.1 and more, and its key. The first file also holds the certificate of
// the authority, so it serves as the CA file too.
func Certificate(t testing.TB, more ...net.IP) (cert, key string) {
	t.Helper()
	hosts := []string{"127.0.0.1"}
	for _, host := range more {
		hosts = append(hosts, host.String())
	}
	files := tlstest.New(t, hosts...)
	leaf, err := os.ReadFile(files.Cert)
	must(t, err)
	authority, err := os.ReadFile(files.CA)
	must(t, err)
	must(t, os.WriteFile(files.Cert, append(leaf, authority...), 0o600))
	return files.Cert, files.Key
}
