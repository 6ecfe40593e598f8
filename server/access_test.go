package server

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/server/config"
	"ticketing.internal/tlsconf/tlstest"
)

func TestAdminPortRequiresAClientCertificate(t *testing.T) {
	t.Parallel()
	addr := func(ts *testServer) string { return ts.admin.Addr() }
	expectClientCertificateRequired(t, addr, "GET /livez HTTP/1.0\r\n\r\n", "HTTP/1.0")
}

func TestSecondPortRequiresAClientCertificate(t *testing.T) {
	t.Parallel()
	expectClientCertificateRequired(t, func(ts *testServer) string { return ts.compat.Addr().String() }, "", "TCKCLI3")
}

// expectClientCertificateRequired checks that a port answers only a client with a certificate from the client CA.
func expectClientCertificateRequired(t *testing.T, addr func(*testServer) string, request, answer string) {
	ours := tlstest.New(t)
	ts, trust := startTLS(t, func(c *config.Config) { withSecondPort(c); c.TLS.ClientCA = ours.CA })
	for name, certificate := range map[string]tls.Certificate{
		"the right": ours.Certificate(t), "a foreign": tlstest.New(t).Certificate(t), "no": {},
	} {
		// Without this function, a client would keep back a certificate whose CA the server does not name.
		trust.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &certificate, nil
		}
		c := tls.Client(dialSilently(t, addr(ts)), trust)
		c.SetDeadline(time.Now().Add(patience))
		io.WriteString(c, request)
		got := make([]byte, len(answer))
		n, err := io.ReadFull(c, got)
		if name == "the right" && string(got) != answer || name != "the right" && (n > 0 || os.IsTimeout(err)) {
			t.Errorf("with %s certificate: %q, %v", name, got[:n], err)
		}
	}
}

func TestSecondPortEndsTheConnectionsOfARemovedSecret(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "tokens")
	write := func(lines string) {
		if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("new\nold\n")
	ts := startServer(t, func(c *config.Config) {
		read, err := config.FromEnv([]string{"TICKETING_TOKEN_FILE=" + file})
		if err != nil {
			t.Fatal(err)
		}
		// Idle connections stay, so that only the reload can end one.
		read.Listen, read.AdminListen, read.DrainTimeout, read.IdleTimeout = c.Listen, c.AdminListen, 0, time.Hour
		*c = read
		withSecondPort(c)
	})
	wire3, kept, owner := ts.dialSecondPort(t).login("old"), ts.dialSecondPort(t).login("new"), ts.dialSecondPort(t)
	greeting := owner.read(28)
	digest := auth.LegacyDigest([]byte("old"), []byte(strings.TrimSpace(string(greeting[12:]))))
	owner.Write(append(digest[:], '\n'))
	await(t, "both logins with the old secret", func() bool { return ts.Engine.Metrics().SessionsOf[2] == 2 })

	write("new\n")
	if err := ts.Reload(); err != nil {
		t.Fatal(err)
	}
	for protocol, c := range map[string]net.Conn{"wire 3": wire3, "the owner protocol": owner} {
		if _, err := io.ReadAll(c); err != nil {
			t.Errorf("the connection of %s does not end: %v", protocol, err)
		}
	}
	kept.ask('A', "\x00\x3ck")
	kept.expect('A')
}
