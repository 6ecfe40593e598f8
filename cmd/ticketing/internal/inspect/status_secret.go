package inspect

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/tlsconf"
	"ticketing.internal/wire"
)

// probeName is the client's name in the handshakes that try the secret.
const probeName = "ticketing status"

// checkClientSecret tries the client secret of env on each member that best knows, and returns an error that names
// those which refuse it. The admin endpoints can all be ready while no client gets a lock. Nothing else is an error,
// because this machine may have no such secret, or no way to the client ports.
func checkClientSecret(ctx context.Context, env auth.Environment, best nodeReport) error {
	secrets, _, err := env.SecretTexts("TICKETING_TOKEN", auth.ReadRegularSecretFile)
	if err != nil || len(secrets) == 0 {
		return nil
	}
	secret := secrets[0] // Clients use the first one.
	ctx, cancel := context.WithTimeout(ctx, stragglerLimit)
	defer cancel()
	config := best.from.clientTLS()
	refusals := make([]error, len(best.status.Members))
	var trying sync.WaitGroup
	for i, m := range best.status.Members {
		trying.Go(func() {
			refused := refusesSecret(ctx, m.ClientAddr, config, secret.Clean)
			if refused && secret.Written != secret.Clean { // An old node does not trim its secrets.
				refused = refusesSecret(ctx, m.ClientAddr, config, secret.Written)
			}
			if refused {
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

// refusesSecret reports whether the server at addr answers a proof of secret with a refusal. It makes the handshake
// itself, because a Broker would go on to the cluster leader.
func refusesSecret(ctx context.Context, addr string, config *tls.Config, secret string) bool {
	conn, binding, err := dialClientPort(ctx, addr, config)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	var nonce []byte
	if !readMessage(conn, func(b []byte) (n int, err error) {
		nonce, n, err = wire.ParseGreeting(b)
		return n, err
	}) {
		return false
	}
	hello := wire.Hello{Name: []byte(probeName)}
	rand.Read(hello.Nonce[:]) // It never fails.
	hello.Proof = auth.ClientProof([]byte(secret), nonce, hello.Nonce[:], binding, hello.Name)
	if _, err := conn.Write(wire.AppendHello(nil, &hello)); err != nil {
		return false
	}
	var refusal wire.Reply
	return readMessage(conn, func(b []byte) (int, error) {
		if b[0] != byte(wire.OpError) {
			return wire.DecodeWelcome(b, new(wire.Welcome))
		}
		return wire.DecodeReply(b, &refusal)
	}) && wire.Failure(refusal.Code) == wire.AuthFailed
}

// dialClientPort connects to addr. binding ties a proof to the session of TLS, and is nil on plaintext.
func dialClientPort(ctx context.Context, addr string, config *tls.Config) (conn net.Conn, binding []byte, err error) {
	if config == nil {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", addr)
		return conn, nil, err
	}
	if conn, err = (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr); err != nil {
		return nil, nil, err
	}
	if binding, err = tlsconf.Binding(conn.(*tls.Conn).ConnectionState()); err != nil {
		conn.Close()
	}
	return conn, binding, err
}

// readMessage reads until decode has found a whole message, and reports whether it has. decode gets at least one byte.
func readMessage(from io.Reader, decode func([]byte) (n int, err error)) bool {
	const maxMessage = 4 << 10 // more than a greeting, a welcome or a refusal
	buffer := make([]byte, maxMessage)
	for filled := 0; filled < len(buffer); {
		more, err := io.ReadAtLeast(from, buffer[filled:], 1)
		if err != nil {
			return false
		}
		filled += more
		if n, err := decode(buffer[:filled]); n > 0 || err != nil {
			return err == nil
		}
	}
	return false
}
