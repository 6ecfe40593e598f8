package certificates

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"ticketing.internal/auth"
	"ticketing.internal/tlsconf"
)

// Read returns the first certificate of a file.
func Read(path string) (*x509.Certificate, error) {
	text, err := auth.ReadPEMFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	list, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return list[0], nil
}

// Parse returns the certificates of a PEM file, at least one. Like nodes and clients, it skips all else.
func Parse(text []byte) (list []*x509.Certificate, err error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" || len(block.Headers) > 0 {
			continue
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			list = append(list, c)
		}
	}
	if len(list) == 0 {
		return nil, errors.New("it has no usable PEM certificate")
	}
	return list, nil
}

// Encode returns the certificates as the content of a PEM file.
func Encode(list ...*x509.Certificate) (text []byte) {
	for _, c := range list {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

// KeyBeside returns the path of the key that belongs to the certificate at a path.
func KeyBeside(certificate string) string {
	return strings.TrimSuffix(certificate, filepath.Ext(certificate)) + ".key"
}

// HasItsKey reports whether the key beside a certificate belongs to it. An interrupted run can leave them apart.
func HasItsKey(path string) bool {
	cert, _ := auth.ReadPEMFile(path)
	key, _ := auth.ReadPEMFile(KeyBeside(path))
	_, err := tls.X509KeyPair(cert, key) // This also fails if a file could not be read.
	return err == nil
}

// IssuerOf returns the first of cas that has signed c, or nil.
func IssuerOf(c *x509.Certificate, cas []*x509.Certificate) *x509.Certificate {
	for _, ca := range cas {
		if bytes.Equal(c.RawIssuer, ca.RawSubject) && c.CheckSignatureFrom(ca) == nil {
			return ca
		}
	}
	return nil
}

// SubjectOf returns the names and the usage of c, from which its successor can be issued.
func SubjectOf(c *x509.Certificate) tlsconf.Subject {
	s := tlsconf.Subject{Name: c.Subject.CommonName, Hosts: slices.Clone(c.DNSNames)}
	for _, ip := range c.IPAddresses {
		s.Hosts = append(s.Hosts, ip.String())
	}
	if slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
		s.Usage |= tlsconf.ForServer
	}
	if slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth) {
		s.Usage |= tlsconf.ForClient
	}
	return s
}
