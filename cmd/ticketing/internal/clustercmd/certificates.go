package clustercmd

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/tlsconf"
)

const (
	year                = 365 * 24 * time.Hour
	authorityLifetime   = 20 * year
	certificateLifetime = 2 * year  // Apple's systems refuse more than 825 days
	certificateBackdate = time.Hour // for machines whose clocks are behind
)

// The files and names of a cluster's two CAs: that of the client and admin ports, and that of the peer port.
const (
	serverCAFile, serverCAName = "ca.crt", "Ticketing servers"
	nodeCAFile, nodeCAName     = "node-ca.crt", "Ticketing nodes"
)

// changeOfCA is the part of the manual that says how to replace a CA.
const changeOfCA = "docs/operation/secrets.md#change-the-cas"

// authority is the CA that issues certificates, together with the other CAs that its file trusts.
type authority struct {
	signer      *tlsconf.Authority
	certificate *x509.Certificate   // of signer
	trusted     []*x509.Certificate // all of the file: certificate, the CAs above it, and old CAs during a change
}

func newAuthority(name string, now time.Time) (*authority, error) {
	signer, err := tlsconf.NewAuthority(name, now.Add(-certificateBackdate), now.Add(authorityLifetime))
	if err != nil {
		return nil, err
	}
	return parseAuthority(signer.KeyPair())
}

// loadAuthority reads a file of CA certificates, and the key that lies beside it.
func loadAuthority(path string) (*authority, error) {
	cert, certErr := auth.ReadPEMFile(path)
	key, keyErr := auth.ReadPEMFile(keyBeside(path))
	if err := errors.Join(certErr, keyErr); err != nil {
		return nil, fmt.Errorf("%w; to issue certificates, the CA's key must lie beside its certificate", err)
	}
	ca, err := parseAuthority(tlsconf.KeyPair{Cert: cert, Key: key})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return ca, nil
}

// parseAuthority returns the authority of the first certificate in pair.Cert that pair.Key belongs to.
func parseAuthority(pair tlsconf.KeyPair) (*authority, error) {
	trusted, err := parseCertificates(pair.Cert)
	for _, certificate := range trusted {
		signer, problem := tlsconf.LoadAuthority(tlsconf.KeyPair{Cert: encodeCertificates(certificate), Key: pair.Key})
		if problem == nil {
			return &authority{signer, certificate, trusted}, nil
		}
		err = cmp.Or(err, problem)
	}
	return nil, err
}

func keyBeside(certificate string) string {
	return strings.TrimSuffix(certificate, filepath.Ext(certificate)) + ".key"
}

// bundle returns the content of the CA file that nodes and clients trust.
func (a *authority) bundle() []byte { return encodeCertificates(a.trusted...) }

// key returns the content of the issuing CA's key file.
func (a *authority) key() []byte { return a.signer.KeyPair().Key }

// chain returns the issuing CA, followed by the CAs above it as far as its file has them.
func (a *authority) chain() []*x509.Certificate {
	chain := []*x509.Certificate{a.certificate}
	for {
		last := chain[len(chain)-1]
		parent := issuerOf(last, a.trusted)
		if parent == nil || slices.Contains(chain, parent) || bytes.Equal(last.RawIssuer, last.RawSubject) {
			return chain
		}
		chain = append(chain, parent)
	}
}

// issuerOf returns the first of cas that has signed c, or nil.
func issuerOf(c *x509.Certificate, cas []*x509.Certificate) *x509.Certificate {
	for _, ca := range cas {
		if bytes.Equal(c.RawIssuer, ca.RawSubject) && c.CheckSignatureFrom(ca) == nil {
			return ca
		}
	}
	return nil
}

// firstToExpire returns the CA of the chain that expires first. No certificate is accepted for longer.
func (a *authority) firstToExpire() *x509.Certificate {
	return slices.MinFunc(a.chain(), func(x, y *x509.Certificate) int { return x.NotAfter.Compare(y.NotAfter) })
}

// checkNotExpired returns an error if the CA can no longer issue a certificate that anybody accepts.
func (a *authority) checkNotExpired(now time.Time) error {
	if ca := a.firstToExpire(); ca.NotAfter.Before(now) {
		return fmt.Errorf("the CA %q expired at %s: replace it first with `ticketing cluster renew --new-ca` (%s)",
			ca.Subject.CommonName, formatTime(ca.NotAfter), changeOfCA)
	}
	return nil
}

// issue makes a certificate that is valid for lifetime, or until its CA expires.
func (a *authority) issue(s tlsconf.Subject, now time.Time, lifetime time.Duration) (tlsconf.KeyPair, error) {
	if err := a.checkNotExpired(now); err != nil {
		return tlsconf.KeyPair{}, err
	}
	s.NotBefore, s.NotAfter = now.Add(-certificateBackdate), now.Add(min(lifetime, a.firstToExpire().NotAfter.Sub(now)))
	pair, err := a.signer.Issue(s)
	if err == nil && s.Usage == tlsconf.ForServer {
		// The client port needs no CA file, so this is the only way for its metrics to know when the CA expires.
		pair.Cert = append(pair.Cert, encodeCertificates(a.chain()...)...)
	}
	return pair, err
}

// warnIfShortened prints a warning for each CA that expires before a new certificate of this lifetime would. A nil
// authority stands for a port without TLS.
func warnIfShortened(w io.Writer, now time.Time, lifetime time.Duration, authorities ...*authority) {
	for _, a := range authorities {
		if a == nil {
			continue
		}
		if ca := a.firstToExpire(); ca.NotAfter.Before(now.Add(lifetime)) {
			fmt.Fprintf(w, "warning: the CA %q expires at %s, so its new certificates expire then too, and not at %s. "+
				"Renewing again will not extend them. Replace the CA before that date: see %s\n",
				ca.Subject.CommonName, formatTime(ca.NotAfter), formatTime(now.Add(lifetime)), changeOfCA)
		}
	}
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// parseCertificates returns the certificates of a PEM file, at least one. Like nodes and clients, it skips all else.
func parseCertificates(text []byte) (list []*x509.Certificate, err error) {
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

func encodeCertificates(list ...*x509.Certificate) (text []byte) {
	for _, c := range list {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

func subjectOf(c *x509.Certificate) tlsconf.Subject {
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
