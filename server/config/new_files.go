package config

import (
	"errors"
	"path/filepath"
	"time"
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
		if after == nil || before == nil {
			continue
		}
		if err := c.checkChange(p, before, after, now); err != nil {
			problems.add("%v", err)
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
