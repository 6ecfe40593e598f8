package certificates

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/tlsconf"
)

const (
	year = 365 * 24 * time.Hour
	// AuthorityLifetime is how long a new CA is valid.
	AuthorityLifetime = 20 * year
	// Lifetime is how long a certificate is valid by default. Apple's systems refuse more than 825 days.
	Lifetime = 2 * year
	// backdate lets machines whose clocks are behind accept a new certificate.
	backdate = time.Hour
)

// ChangeOfCA is the part of the manual that says how to replace a CA.
const ChangeOfCA = "docs/operation/secrets.md#change-the-cas"

// Authority is the CA that issues certificates, together with the other CAs that its file trusts.
type Authority struct {
	signer *tlsconf.Authority
	// Certificate is the certificate of the CA that issues.
	Certificate *x509.Certificate
	// Trusted has all certificates of the file: Certificate, the CAs above it, and the old CAs during a change.
	Trusted []*x509.Certificate
}

// NewAuthority generates a CA that is valid for AuthorityLifetime.
func NewAuthority(name string, now time.Time) (*Authority, error) {
	signer, err := tlsconf.NewAuthority(name, now.Add(-backdate), now.Add(AuthorityLifetime))
	if err != nil {
		return nil, err
	}
	return parseAuthority(signer.KeyPair())
}

// LoadAuthority reads a file of CA certificates, and the key that lies beside it.
func LoadAuthority(path string) (*Authority, error) {
	cert, certErr := auth.ReadPEMFile(path)
	key, keyErr := auth.ReadPEMFile(KeyBeside(path))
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
func parseAuthority(pair tlsconf.KeyPair) (*Authority, error) {
	trusted, err := Parse(pair.Cert)
	for _, certificate := range trusted {
		signer, problem := tlsconf.LoadAuthority(tlsconf.KeyPair{Cert: Encode(certificate), Key: pair.Key})
		if problem == nil {
			return &Authority{signer, certificate, trusted}, nil
		}
		err = cmp.Or(err, problem)
	}
	return nil, err
}

// Bundle returns the content of the CA file that nodes and clients trust.
func (a *Authority) Bundle() []byte { return Encode(a.Trusted...) }

// Key returns the content of the issuing CA's key file.
func (a *Authority) Key() []byte { return a.signer.KeyPair().Key }

// Chain returns the issuing CA, followed by the CAs above it as far as its file has them.
func (a *Authority) Chain() []*x509.Certificate {
	chain := []*x509.Certificate{a.Certificate}
	for {
		last := chain[len(chain)-1]
		parent := IssuerOf(last, a.Trusted)
		if parent == nil || slices.Contains(chain, parent) || bytes.Equal(last.RawIssuer, last.RawSubject) {
			return chain
		}
		chain = append(chain, parent)
	}
}

// FirstToExpire returns the CA of the chain that expires first. No certificate is accepted for longer.
func (a *Authority) FirstToExpire() *x509.Certificate {
	return slices.MinFunc(a.Chain(), func(x, y *x509.Certificate) int { return x.NotAfter.Compare(y.NotAfter) })
}

// checkNotExpired returns an error if the CA can no longer issue a certificate that anybody accepts.
func (a *Authority) checkNotExpired(now time.Time) error {
	if ca := a.FirstToExpire(); ca.NotAfter.Before(now) {
		return fmt.Errorf("the CA %q expired at %s: replace it first with `ticketing cluster renew --new-ca` (%s)",
			ca.Subject.CommonName, FormatTime(ca.NotAfter), ChangeOfCA)
	}
	return nil
}

// Issue makes a certificate that is valid for lifetime, or until its CA expires.
func (a *Authority) Issue(s tlsconf.Subject, now time.Time, lifetime time.Duration) (tlsconf.KeyPair, error) {
	if err := a.checkNotExpired(now); err != nil {
		return tlsconf.KeyPair{}, err
	}
	s.NotBefore, s.NotAfter = now.Add(-backdate), now.Add(min(lifetime, a.FirstToExpire().NotAfter.Sub(now)))
	pair, err := a.signer.Issue(s)
	if err == nil && s.Usage == tlsconf.ForServer {
		// The client port needs no CA file, so this is the only way for its metrics to know when the CA expires.
		pair.Cert = append(pair.Cert, Encode(a.Chain()...)...)
	}
	return pair, err
}

// WarnIfShortened prints a warning for each CA that expires before a new certificate of this lifetime would. A nil
// authority stands for a port without TLS.
func WarnIfShortened(w io.Writer, now time.Time, lifetime time.Duration, authorities ...*Authority) {
	for _, a := range authorities {
		if a == nil {
			continue
		}
		if ca := a.FirstToExpire(); ca.NotAfter.Before(now.Add(lifetime)) {
			fmt.Fprintf(w, "warning: the CA %q expires at %s, so its new certificates expire then too, and not at %s. "+
				"Renewing again will not extend them. Replace the CA before that date: see %s\n",
				ca.Subject.CommonName, FormatTime(ca.NotAfter), FormatTime(now.Add(lifetime)), ChangeOfCA)
		}
	}
}

// FormatTime returns t as messages about certificates show it.
func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
