package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"ticketing.internal/auth"
	"ticketing.internal/wire"
)

// environment is what FromEnv leaves in a Config for New. What it has read from a file follows that file, unless the
// program has put another value into the Config.
type environment struct {
	secret       string                 // what Config.Token was set to
	latestSecret func() auth.SecretText // nil if it could not be read
	tls          *tls.Config            // what Config.TLS is a clone of
	latestTLS    func() *tls.Config     // nil without TLS
	warning      string                 // about unknown variables
}

// credentials returns the secret and the TLS configuration of a connection that is made at this moment.
func (s *settings) credentials() (auth.SecretText, *tls.Config) {
	secret, config := auth.SecretText{Clean: s.Token, Written: s.Token}, s.TLS
	if s.env == nil {
		return secret, config
	}
	if s.env.latestSecret != nil && s.Token == s.env.secret {
		secret = s.env.latestSecret()
	}
	if config != nil && s.env.latestTLS != nil {
		first, latest := s.env.tls, s.env.latestTLS()
		config = config.Clone()
		if config.RootCAs == first.RootCAs {
			config.RootCAs = latest.RootCAs
		}
		if slices.EqualFunc(config.Certificates, first.Certificates, sameLeaf) {
			config.Certificates = latest.Certificates
		}
	}
	return secret, config
}

func sameLeaf(a, b tls.Certificate) bool { return a.Leaf == b.Leaf }

// connectTo dials target, which is addr or one of the addresses of its name, and shakes hands. A server that does not
// trim its secrets knows only the written form, so a refusal is followed by a second try with that.
func (b *Broker) connectTo(ctx context.Context, addr, target string) (*greeted, error) {
	secret, config := b.set.credentials()
	g, err := b.connectWith(ctx, addr, target, []byte(secret.Clean), config)
	if errors.Is(err, wire.AuthFailed) && secret.Written != secret.Clean {
		g, err = b.connectWith(ctx, addr, target, []byte(secret.Written), config)
	}
	if !errors.Is(err, wire.AuthFailed) || secret.Clean == "" {
		return g, err
	}
	if why := auth.SuspectSecret(secret.Clean); why != "" {
		return nil, fmt.Errorf("%w; the likely cause: this client's secret %s", err, why)
	}
	return nil, fmt.Errorf("%w; compare it with the server's, where quotes count as a part of it", err)
}
