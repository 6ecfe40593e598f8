package tlsconf

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestKeysThatNoHandshakeCanUseAreRefused(t *testing.T) {
	t.Setenv("GODEBUG", "rsa1024min=0") // Otherwise Go makes no such key.
	short, err := rsa.GenerateKey(rand.Reader, 512)
	if err != nil {
		t.Fatal(err)
	}
	usable, _ := rsa.GenerateKey(rand.Reader, 1024)
	small, _ := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	write := func(key crypto.Signer) string {
		template := &x509.Certificate{}
		certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		der, _ := x509.MarshalPKCS8PrivateKey(key)
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})...)
		path := filepath.Join(t.TempDir(), "both.pem")
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	weak, curve, good := write(short), write(small), write(usable)
	for files, want := range map[ServerFiles]string{
		{Cert: weak, Key: weak}:   "RSA key of 512 bits",
		{Cert: curve, Key: curve}: "P-224",
	} {
		if _, err := NewServer(files); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", files, err, want)
		}
	}
	if _, err := NewServer(ServerFiles{Cert: good, Key: good}); err != nil {
		t.Errorf("files with which handshakes succeed: %v", err)
	}
}
