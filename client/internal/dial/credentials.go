package dial

import (
	"context"
	"errors"
	"fmt"

	"ticketing.internal/auth"
	"ticketing.internal/wire"
)

// connectTo dials target, which is a.addr or one of the addresses of its name, and shakes hands. A server that does not
// trim its secrets knows only the written form, so a refusal is followed by a second try with that.
func (a *Address) connectTo(ctx context.Context, target string) (*Greeted, error) {
	secret, config := a.dialer.Credentials()
	g, err := a.connectWith(ctx, target, []byte(secret.Clean), config)
	if errors.Is(err, wire.AuthFailed) && secret.Written != secret.Clean {
		g, err = a.connectWith(ctx, target, []byte(secret.Written), config)
	}
	if !errors.Is(err, wire.AuthFailed) || secret.Clean == "" {
		return g, err
	}
	if why := auth.SuspectSecret(secret.Clean); why != "" {
		return nil, fmt.Errorf("%w; the likely cause: this client's secret %s", err, why)
	}
	return nil, fmt.Errorf("%w; compare it with the server's, where quotes count as a part of it", err)
}
