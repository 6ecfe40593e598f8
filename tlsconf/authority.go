package tlsconf

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// KeyPair is a certificate and its private key, both in PEM.
type KeyPair struct {
	Cert, Key []byte
}

// Usage says which ends of a connection may show a certificate.
type Usage uint8

// The usages of a certificate.
const (
	ForServer Usage = 1 << iota
	ForClient
	ForNode = ForServer | ForClient // A node accepts connections of the other nodes, and dials them.
)

// Subject describes a certificate to issue.
type Subject struct {
	Name                string   // Name is the common name, of 1 to 64 bytes.
	Hosts               []string // Hosts are DNS names and IP addresses, without ports. A server needs at least one.
	Usage               Usage
	NotBefore, NotAfter time.Time // No certificate is accepted for longer than that of its authority.
}

// Authority is a certificate authority. The keys that it makes are ECDSA keys on P-256. It is safe for concurrent use.
type Authority struct {
	certificate *x509.Certificate
	key         crypto.Signer
	pair        KeyPair
}

// maxNameBytes is the limit of a common name in RFC 5280.
const maxNameBytes = 64

// maxHostBytes is the limit of a DNS name.
const maxHostBytes = 253

// isDNSName reports whether name consists of labels with dots between them. The first of several may be "*".
func isDNSName(name string) bool {
	const maxLabelBytes = 63
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	for label := range strings.SplitSeq(strings.TrimPrefix(name, "*."), ".") {
		if label == "" || len(label) > maxLabelBytes || strings.Trim(label, allowed) != "" {
			return false
		}
	}
	return true
}

// NewAuthority makes an authority with a new key and a certificate that it signs itself. name has 1 to 64 bytes.
func NewAuthority(name string, notBefore, notAfter time.Time) (*Authority, error) {
	template, err := newTemplate(name, notBefore, notAfter)
	if err != nil {
		return nil, fmt.Errorf("making a certificate authority: %w", err)
	}
	template.IsCA = true
	template.MaxPathLenZero = true
	template.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	pair, err := sign(template, nil)
	if err != nil {
		return nil, fmt.Errorf("making a certificate authority: %w", err)
	}
	return LoadAuthority(pair)
}

// LoadAuthority returns the authority with this certificate and key, such as [Authority.KeyPair] has returned.
func LoadAuthority(pair KeyPair) (*Authority, error) {
	parsed, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return nil, fmt.Errorf("loading a certificate authority: %w", err)
	}
	certificate, err := x509.ParseCertificate(parsed.Certificate[0])
	if err != nil {
		return nil, fmt.Errorf("loading a certificate authority: %w", err)
	}
	key, canSign := parsed.PrivateKey.(crypto.Signer)
	if !certificate.IsCA || !canSign {
		return nil, fmt.Errorf("loading a certificate authority: the certificate of %q may not sign others",
			certificate.Subject.CommonName)
	}
	return &Authority{certificate: certificate, key: key, pair: pair.clone()}, nil
}

// KeyPair returns the authority's own certificate and key. Both ends of a connection trust the certificate. The key
// is a secret: with it, anyone can issue certificates.
func (a *Authority) KeyPair() KeyPair { return a.pair.clone() }

func (p KeyPair) clone() KeyPair { return KeyPair{Cert: bytes.Clone(p.Cert), Key: bytes.Clone(p.Key)} }

// Issue makes a new key, and a certificate for it.
func (a *Authority) Issue(subject Subject) (KeyPair, error) {
	template, err := subject.template()
	if err != nil {
		return KeyPair{}, fmt.Errorf("issuing a certificate for %q: %w", subject.Name, err)
	}
	pair, err := sign(template, a)
	if err != nil {
		return KeyPair{}, fmt.Errorf("issuing a certificate for %q: %w", subject.Name, err)
	}
	return pair, nil
}

func (s Subject) template() (*x509.Certificate, error) {
	template, err := newTemplate(s.Name, s.NotBefore, s.NotAfter)
	if err != nil {
		return nil, err
	}
	if s.Usage == 0 || s.Usage > ForNode {
		return nil, errors.New("its usage must be ForServer, ForClient or ForNode")
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	if s.Usage&ForServer != 0 {
		if len(s.Hosts) == 0 {
			return nil, errors.New("a server needs at least one DNS name or IP address")
		}
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	if s.Usage&ForClient != 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	for _, host := range s.Hosts {
		if address, err := netip.ParseAddr(host); err == nil {
			template.IPAddresses = append(template.IPAddresses, address.AsSlice())
			continue
		}
		name := strings.TrimSuffix(host, ".") // Certificates name hosts without the root's dot.
		if len(name) > maxHostBytes || !isDNSName(name) {
			return nil, fmt.Errorf("%q is neither a DNS name nor an IP address; leave out ports and brackets", host)
		}
		template.DNSNames = append(template.DNSNames, name)
	}
	return template, nil
}

// newTemplate leaves the serial number out, so that package x509 draws one at random.
func newTemplate(name string, notBefore, notAfter time.Time) (*x509.Certificate, error) {
	if name == "" || len(name) > maxNameBytes {
		return nil, fmt.Errorf("its name has %d bytes; allowed are 1 to %d", len(name), maxNameBytes)
	}
	if !notAfter.After(notBefore) {
		return nil, fmt.Errorf("its end, %s, must be after its beginning, %s",
			notAfter.UTC().Format(time.RFC3339), notBefore.UTC().Format(time.RFC3339))
	}
	return &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             notBefore,
		NotAfter:              notAfter,
		BasicConstraintsValid: true,
	}, nil
}

// sign makes a key and its certificate. Without an issuer, the new key signs.
func sign(template *x509.Certificate, issuer *Authority) (KeyPair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return KeyPair{}, err
	}
	if issuer == nil {
		issuer = &Authority{certificate: template, key: key}
	}
	certificateDER, err := x509.CreateCertificate(rand.Reader, template, issuer.certificate, key.Public(), issuer.key)
	if err != nil {
		return KeyPair{}, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return KeyPair{}, err
	}
	return KeyPair{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificateDER}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	}, nil
}
