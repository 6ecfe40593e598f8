package tlsconf

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// asTrusted returns a certificate as `openssl x509 -trustout -addtrust serverAuth` writes it.
func asTrusted(cert []byte) []byte {
	const trustForServers = "\x30\x0c\x30\x0a\x06\x08\x2b\x06\x01\x05\x05\x07\x03\x01"
	block, _ := pem.Decode(cert)
	return pem.EncodeToMemory(&pem.Block{Type: "TRUSTED CERTIFICATE", Bytes: append(block.Bytes, trustForServers...)})
}

func TestATrustedCertificateBlockIsSkippedAndNamed(t *testing.T) {
	ca := newAuthority(t, "ca")
	plain, other, third := ca.KeyPair().Cert, newAuthority(t, "b").KeyPair().Cert, newAuthority(t, "c").KeyPair().Cert
	cert, _ := ca.issue(t, "server")
	block, _ := pem.Decode(cert)
	server, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name             string
		file             []byte
		trusted, isNamed bool
	}{
		{name: "alone", file: asTrusted(plain), isNamed: true},
		{name: "beside another CA", file: slices.Concat(asTrusted(plain), other), isNamed: true},
		{name: "beside its plain copy", file: slices.Concat(asTrusted(plain), plain), trusted: true},
		{name: "of another CA", file: slices.Concat(asTrusted(third), other)},
		{name: "of the server itself", file: slices.Concat(asTrusted(cert), other)},
	} {
		config, err := NewClient(ClientOptions{CA: write(t, filepath.Join(t.TempDir(), "ca.pem"), test.file)})
		if err == nil {
			_, err = server.Verify(x509.VerifyOptions{Roots: config.RootCAs, CurrentTime: server.NotBefore})
		}
		isNamed := strings.Contains(fmt.Sprint(err), "a TRUSTED CERTIFICATE block is skipped")
		if (err == nil) != test.trusted || isNamed != test.isNamed {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}
