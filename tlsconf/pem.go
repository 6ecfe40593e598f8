package tlsconf

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"unicode/utf8"

	"ticketing.internal/auth"
)

func readFile(what, path string) ([]byte, error) {
	text, err := auth.ReadPEMFile(path)
	if err == nil {
		return text, nil
	}
	var named *fs.PathError
	if errors.As(err, &named) && path != "" && path[0] != '/' && path[0] != '.' { // perhaps the key itself, set where its file belongs
		err = named.Err
	}
	return nil, fmt.Errorf("%s: %w", what, err)
}

// parsePair joins a certificate chain and its key. The files are named in errors, their contents never.
func parsePair(certFile, keyFile string, cert, key []byte) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(cert, key)
	switch {
	case err == nil && whyUnusable(pair.Leaf) != "":
		return pair, fmt.Errorf("TLS key %s: %s", keyFile, whyUnusable(pair.Leaf))
	case err == nil:
		return pair, nil
	case whyNotPEM(cert) != "":
		return pair, fmt.Errorf("TLS certificate %s: no PEM data in certificate: %s", certFile, whyNotPEM(cert))
	case whyNotPEM(key) != "":
		return pair, fmt.Errorf("TLS key %s: no PEM data in key: %s", keyFile, whyNotPEM(key))
	case bytes.Contains(key, []byte("ENCRYPTED")): // in the type of its block, or in a header
		return pair, fmt.Errorf("TLS key %s: it is encrypted; decrypt it (openssl pkey -in FILE -out FILE) and protect it by file permissions", keyFile)
	}
	return pair, fmt.Errorf("TLS certificate %s and key %s: %w; they must be PEM, whole, and belong together, with the intermediates behind the certificate itself",
		certFile, keyFile, err)
}

// parseCA returns the certificates in text, one at least, and their pool. What else is in it is passed over, as x509.CertPool does.
func parseCA(what, path string, text []byte) (cas []*x509.Certificate, pool *x509.CertPool, err error) {
	pool = x509.NewCertPool()
	why := cmp.Or(whyNotPEM(text), "it must be PEM")
	for b, rest := pem.Decode(text); b != nil; b, rest = pem.Decode(rest) {
		if b.Type == trustedType {
			why = trustedAdvice
		}
		if b.Type != "CERTIFICATE" || len(b.Headers) > 0 {
			continue
		}
		c, err := x509.ParseCertificate(b.Bytes)
		if err != nil {
			why = err.Error()
			continue
		}
		cas = append(cas, c)
		pool.AddCert(c)
	}
	if len(cas) == 0 {
		err = fmt.Errorf("%s %s: no usable CERTIFICATE in it; %s", what, path, why)
	}
	return cas, pool, err
}

// OpenSSL gives this type to a certificate with its own settings of trust, which may also say not to trust it.
const (
	trustedType   = "TRUSTED CERTIFICATE"
	trustedAdvice = "a TRUSTED CERTIFICATE block is skipped: use a bundle of plain CERTIFICATE blocks, " +
		"or convert a single CA with `openssl x509 -in OLD -out NEW`"
)

// explainSkipped adds the CAs of the TRUSTED CERTIFICATE blocks in text to pool, with a constraint that refuses every
// chain. So they stay untrusted, but the error about an unknown authority says why.
func explainSkipped(pool *x509.CertPool, text []byte) {
	for b, rest := pem.Decode(text); b != nil; b, rest = pem.Decode(rest) {
		if b.Type != trustedType {
			continue
		}
		var first asn1.RawValue // The settings of trust follow the certificate.
		if _, err := asn1.Unmarshal(b.Bytes, &first); err != nil {
			continue
		}
		c, err := x509.ParseCertificate(first.FullBytes)
		if err != nil {
			continue
		}
		// x509 asks no constraint about a server that shows the very bytes of a root, so Raw must not be a certificate.
		c.Raw = pem.EncodeToMemory(b)
		pool.AddCertWithConstraint(c, func([]*x509.Certificate) error { return errors.New(trustedAdvice) })
	}
}

// whyUnusable says why every handshake with the key of c would fail, and what to do. Otherwise it returns "".
func whyUnusable(c *x509.Certificate) string {
	const advice = "make a new key and certificate, with ECDSA on P-256 or with RSA of at least 2048 bits"
	switch key := c.PublicKey.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() < minRSABits {
			return fmt.Sprintf("an RSA key of %d bits is too short for TLS; %s", key.N.BitLen(), advice)
		}
	case *ecdsa.PublicKey:
		if key.Params().BitSize < minCurveBits {
			return fmt.Sprintf("TLS does not support the curve %s; %s", key.Params().Name, advice)
		}
	}
	return ""
}

// The shortest keys with which crypto/tls makes a handshake.
const (
	minRSABits   = 1024
	minCurveBits = 256
)

// whyNotPEM says what text is, if it has no PEM block, and what to do. Otherwise it returns "".
func whyNotPEM(text []byte) string {
	has := func(part string) bool { return bytes.Contains(text, []byte(part)) }
	switch block, _ := pem.Decode(text); {
	case block != nil:
		return ""
	case len(bytes.TrimSpace(text)) == 0:
		return "the file is empty; it must be PEM"
	case has(`-----\n`):
		return `it has \n in place of line breaks; it must be PEM, with real ones`
	case has("-----BEGIN"):
		return "its PEM block is cut off or damaged, or has lost its line breaks; copy the file again"
	case has("LS0tLS1CRUdJTi"):
		return "it is PEM that was encoded once more; decode it with base64 -d"
	case text[0] == 0x30 && !utf8.Valid(text):
		return "it is binary, perhaps DER or PKCS #12; convert it to PEM with openssl x509, pkey or pkcs12"
	}
	return "it is other text; it must be PEM, saved as UTF-8"
}
