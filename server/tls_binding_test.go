package server

import (
	"crypto/tls"
	"os"
	"strings"
	"testing"

	"ticketing.internal/auth"
	"ticketing.internal/server/config"
	"ticketing.internal/tlsconf"
	"ticketing.internal/wire"
)

// shown is what binds a proof to the certificate that the server has shown to c.
func (c *testClient) shown() []byte {
	return tlsconf.CertificateBinding(c.Conn.(*tls.Conn).ConnectionState().PeerCertificates[0])
}

func TestTLSEitherBindingIsAccepted(t *testing.T) {
	t.Parallel()
	ts, trust := startTLS(t, nil)
	ts.dialTLS(t, trust).login("", "exporter") // login checks that the server proves itself with the same
	c := ts.dialTLS(t, trust)
	c.binding = c.shown()
	c.login("", "certificate")
	c.send(acquire(1, "k", 0, 30_000))
	c.expect(wire.OpGranted, 0, 1)

	c = ts.dialTLS(t, trust)
	c.binding = c.shown()
	c.send(c.hello("another token", "stranger"))
	c.expect(wire.OpError, uint16(wire.AuthFailed), 0)
	c.expectEnd()
}

func TestTLSBindingOfTheExporterAlone(t *testing.T) {
	t.Parallel()
	ts, trust := startTLS(t, func(c *config.Config) { c.TLSExporterOnly = true })
	ts.dialTLS(t, trust).login("", "exporter")
	c := ts.dialTLS(t, trust)
	c.binding = c.shown()
	c.send(c.hello("", "certificate"))
	if r := c.expect(wire.OpError, uint16(wire.AuthFailed), 0); !strings.Contains(string(r.Text), "TICKETING_TLS_BINDING") {
		t.Errorf("the reason is %q", r.Text)
	}
	c.expectEnd()
	ts.waitLog(t, "TICKETING_TLS_BINDING=exporter refuses")

	// v0, which binds nothing, is served as before.
	c = ts.dialTLS(t, trust)
	digest := auth.LegacyDigest(nil, c.nonce)
	c.send(join(digest[:], []byte("\nA\x00\x00\x00\x1ek\n")))
	c.expectGrant("k")

	// Who does not know the token is not told more than that.
	c = ts.dialTLS(t, trust)
	c.binding = c.shown()
	c.send(c.hello("another token", "stranger"))
	if r := c.expect(wire.OpError, uint16(wire.AuthFailed), 0); string(r.Text) != wire.AuthFailed.Error() {
		t.Errorf("the reason is %q", r.Text)
	}
}

// A relay shows the client a certificate of its own.
func TestTLSRelayedCertificateBinding(t *testing.T) {
	t.Parallel()
	ts, trust := startTLS(t, nil)
	relay, relayTrust := startTLS(t, nil)
	c := ts.dialTLS(t, trust)
	c.binding = relay.dialTLS(t, relayTrust).shown()
	c.send(c.hello("", "relayed"))
	c.expect(wire.OpError, uint16(wire.AuthFailed), 0)
	c.expectEnd()
}

// A session keeps the certificate that it began with.
func TestTLSCertificateBindingAcrossAReload(t *testing.T) {
	t.Parallel()
	ts, trust := startTLS(t, nil)
	before := ts.dialTLS(t, trust)
	cert, key, newTrust := writeCertificate(t)
	for from, to := range map[string]string{cert: ts.cfg.TLS.Cert, key: ts.cfg.TLS.Key} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	if err := ts.Reload(); err != nil {
		t.Fatal(err)
	}
	after := ts.dialTLS(t, &tls.Config{RootCAs: newTrust, ServerName: "127.0.0.1"})
	for _, c := range []*testClient{before, after} {
		c.binding = c.shown()
		c.login("", "certificate")
	}
}
