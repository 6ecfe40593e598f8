package tlsconf

import (
	"crypto/tls"
	"crypto/x509"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestAuthorityIssuesForHostsUsageAndTime(t *testing.T) {
	saved := newAuthority(t, "ca").KeyPair()
	loaded, err := LoadAuthority(saved)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(saved.Cert)
	during, end := notBefore.Add(time.Minute), notBefore.Add(time.Hour)
	for _, test := range []struct {
		name     string
		usage    Usage
		host     string
		as       x509.ExtKeyUsage
		at       time.Time
		accepted bool
	}{
		{"a server by name", ForServer, "a.example", x509.ExtKeyUsageServerAuth, during, true},
		{"a server by IPv4", ForServer, "192.0.2.1", x509.ExtKeyUsageServerAuth, during, true},
		{"a server by IPv6", ForServer, "2001:db8::1", x509.ExtKeyUsageServerAuth, during, true},
		{"another host", ForServer, "b.example", x509.ExtKeyUsageServerAuth, during, false},
		{"a server as a client", ForServer, "", x509.ExtKeyUsageClientAuth, during, false},
		{"a client", ForClient, "", x509.ExtKeyUsageClientAuth, during, true},
		{"a client as a server", ForClient, "a.example", x509.ExtKeyUsageServerAuth, during, false},
		{"a node as a server", ForNode, "a.example", x509.ExtKeyUsageServerAuth, during, true},
		{"a node as a client", ForNode, "", x509.ExtKeyUsageClientAuth, during, true},
		{"too late", ForNode, "", x509.ExtKeyUsageClientAuth, end.Add(time.Second), false},
	} {
		hosts := []string{"a.example.", "192.0.2.1", "2001:db8::1"}
		pair, err := loaded.Issue(Subject{"a", hosts, test.usage, notBefore, end})
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := tls.X509KeyPair(pair.Cert, pair.Key)
		if err != nil {
			t.Fatal(err)
		}
		_, err = parsed.Leaf.Verify(x509.VerifyOptions{
			Roots: roots, DNSName: test.host, KeyUsages: []x509.ExtKeyUsage{test.as}, CurrentTime: test.at,
		})
		if (err == nil) != test.accepted {
			t.Errorf("%s: %v, want accepted: %v", test.name, err, test.accepted)
		}
	}
}

// Python and others check certificates as strictly as this.
func TestOpenSSLAcceptsWhatAnAuthorityIssues(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("needs openssl")
	}
	a, dir := newAuthority(t, "ca"), t.TempDir()
	ca := write(t, filepath.Join(dir, "ca.pem"), a.pem)
	cert := serverFiles(t, dir, a, "a.example").Cert
	for _, purpose := range []string{"sslserver", "sslclient"} {
		verify := exec.Command("openssl", "verify", "-x509_strict", "-purpose", purpose, "-CAfile", ca, cert)
		verify.Env = []string{"OPENSSL_CONF=/dev/null"}
		if out, err := verify.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", purpose, err, out)
		}
	}
}

func TestAuthorityRefusesWhatNoPeerWouldAccept(t *testing.T) {
	a := newAuthority(t, "ca")
	for _, test := range []struct {
		subject Subject
		want    string
	}{
		{Subject{"", nil, ForClient, notBefore, notAfter}, "allowed are 1 to 64"},
		{Subject{strings.Repeat("n", 65), nil, ForClient, notBefore, notAfter}, "allowed are 1 to 64"},
		{Subject{"a", nil, 0, notBefore, notAfter}, "its usage"},
		{Subject{"a", nil, ForNode, notBefore, notAfter}, "at least one"},
		{Subject{"a", []string{"a.example:5225"}, ForNode, notBefore, notAfter}, "leave out ports"},
		{Subject{"a", []string{"[::1]"}, ForNode, notBefore, notAfter}, "neither"},
		{Subject{"a", []string{""}, ForNode, notBefore, notAfter}, "neither"},
		{Subject{"a", nil, ForClient, notAfter, notBefore}, "must be after"},
	} {
		if _, err := a.Issue(test.subject); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v, want %q", test.subject, err, test.want)
		}
	}
	cert, key := a.issue(t, "a.example")
	for want, pair := range map[string]KeyPair{
		"may not sign":   {cert, key},
		"does not match": {a.pem, key},
		"PEM":            {},
	} {
		if _, err := LoadAuthority(pair); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("loading: %v, want %q", err, want)
		}
	}
}
