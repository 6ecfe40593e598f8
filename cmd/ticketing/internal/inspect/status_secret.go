package inspect

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/ticketing/internal/diagnosis"
)

// checkClientSecret tries the client secret of env on each member that best knows, and returns an error that names
// those which refuse it. The admin endpoints can all be ready while no client gets a lock. Nothing else is an error,
// because this machine may have no such secret, or no way to the client ports.
func checkClientSecret(ctx context.Context, env auth.Environment, best nodeReport) error {
	secret, err := clientSecret(env)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stragglerLimit)
	defer cancel()
	probe := &Probe{secret: secret, tls: best.from.clientTLS(), allowPlaintext: best.from.allowPlaintext}
	refusals := make([]error, len(best.status.Members))
	var trying sync.WaitGroup
	for i, m := range best.status.Members {
		trying.Go(func() {
			if login, _ := probe.LogIn(ctx, m.ClientAddr); login.Code == diagnosis.LoginSecret {
				refusals[i] = fmt.Errorf("seat %d, at %s, refuses the client secret in TICKETING_TOKEN or its file",
					m.Seat, cli.Plain(m.ClientAddr))
			}
		})
	}
	trying.Wait()
	if err = errors.Join(refusals...); err != nil {
		err = fmt.Errorf("%w: give all nodes and clients the same secret, and reload the nodes", err)
	}
	return cli.WithExit(cli.ExitNegative, err)
}

// clientTLS returns how to reach a client port, which has the same certificate as the admin port. Nil is plaintext.
func (e *AdminEndpoint) clientTLS() *tls.Config {
	if transport, ok := e.http.Transport.(*http.Transport); ok && strings.HasPrefix(e.URL, "https:") {
		config := transport.TLSClientConfig.Clone()
		config.NextProtos = nil
		return config
	}
	return nil
}
