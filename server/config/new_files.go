package config

import (
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"ticketing.internal/tlsconf"
)

// CheckNewFiles returns what would be wrong at now if the secrets and certificates that c reads from the folder inUse
// were replaced by the files of the same names in the folder fresh. It changes nothing. It is stricter than a start,
// because a running server has files that work: a certificate that changes must be valid now, and a node's
// certificate must come from a CA of the node, and still name its host. The error is an *Error.
func (c *Config) CheckNewFiles(inUse, fresh string, now time.Time) error {
	next := *c
	for _, path := range next.filePaths() {
		if filepath.Dir(*path) == inUse {
			*path = filepath.Join(fresh, filepath.Base(*path))
		}
	}
	problems := &Error{}
	errors.As(next.ReloadSecrets(), &problems)
	for i, p := range next.certificates() {
		after, err := p.read()
		if err != nil {
			problems.add("%v", err)
		}
		before, _ := c.certificates()[i].read()
		if after == nil || before == nil || isSameCertificate(before, after) {
			continue
		}
		isPeer := i == 1
		if err := checkNewCertificate(before, after, c.ownHost(isPeer), isPeer, now); err != nil {
			problems.add("%s=%s: %v", p.name, p.files.Cert, err)
		}
	}
	return problems.orNil()
}

// filePaths returns the fields of c that name a secret file or a certificate.
func (c *Config) filePaths() []*string {
	clients, peers := &c.TLS, &c.Cluster.TLS
	return []*string{
		&c.tokenFile, &c.adminTokenFile, &c.Cluster.secretFile,
		&clients.Cert, &clients.Key, &clients.ClientCA, &peers.Cert, &peers.Key, &peers.ClientCA,
	}
}

// ownHost returns the host at which the other nodes, or else the clients, reach this node. It is "" if the variables
// do not say so, and for a single server, whose clients may know it by any name.
func (c *Config) ownHost(forPeers bool) string {
	k := &c.Cluster
	address := k.PeerListen
	switch {
	case address == "":
		return ""
	case !forPeers:
		address = c.advertisedAddr()
	case k.PeerAdvertise != "":
		address = k.PeerAdvertise
	case k.Seat >= 1 && k.Seat <= len(k.Peers):
		address = k.Peers[k.Seat-1]
	}
	host, _, _ := SplitAddress(address)
	return host
}

func isSameCertificate(a, b *tlsconf.Reloader) bool {
	first, second := a.Present(), b.Present()
	return slices.EqualFunc(first.Certificates[0].Certificate, second.Certificates[0].Certificate, slices.Equal) &&
		first.ClientCAs.Equal(second.ClientCAs)
}

// checkNewCertificate returns why connections would fail with the files of after.
func checkNewCertificate(before, after *tlsconf.Reloader, host string, isPeer bool, now time.Time) error {
	old, config := before.Present().Certificates[0].Leaf, after.Present()
	leaf := config.Certificates[0].Leaf
	if !isValidAt(leaf, now) {
		return fmt.Errorf("%s: renew it, or set the clock of this machine", after.Dates(now))
	}
	issuers := slices.DeleteFunc(after.Authorities(), func(ca *x509.Certificate) bool {
		return leaf.CheckSignatureFrom(ca) != nil
	})
	isValid := func(ca *x509.Certificate) bool { return isValidAt(ca, now) }
	if len(issuers) > 0 && !slices.ContainsFunc(issuers, isValid) {
		return errors.New("its CA has expired, or is not valid yet: use a certificate from a valid CA")
	}
	if old.VerifyHostname(host) == nil && leaf.VerifyHostname(host) != nil {
		return fmt.Errorf("it does not name %s, the host of this node: use a certificate that does", host)
	}
	if !isPeer {
		return nil
	}
	options := x509.VerifyOptions{Roots: config.ClientCAs, Intermediates: x509.NewCertPool(), CurrentTime: now}
	for _, der := range config.Certificates[0].Certificate[1:] {
		if ca, err := x509.ParseCertificate(der); err == nil {
			options.Intermediates.AddCert(ca)
		}
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := leaf.Verify(options); err != nil {
			return fmt.Errorf("the nodes would not trust it (%w): it must come from a CA in TICKETING_PEER_TLS_CA, "+
				"and be good for both servers and clients", err)
		}
	}
	return nil
}

func isValidAt(c *x509.Certificate, now time.Time) bool {
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}
