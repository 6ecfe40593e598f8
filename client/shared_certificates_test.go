package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"ticketing.internal/client/internal/dial"
	"ticketing.internal/tlsconf"
)

// certificateCase is a row of auth/testdata/certificates.json, which explains the fields.
type certificateCase struct {
	Name, Result, Says, Host, CA, Encoding, Repeated string

	Server     []string
	Times      int
	ClientCert string `json:"client_cert"`
	ClientKey  string `json:"client_key"`

	blocks map[string]string
}

func TestSharedCertificates(t *testing.T) {
	var file struct {
		Defaults    json.RawMessage
		Blocks      map[string]string
		HostNames   []json.RawMessage `json:"host_names"`
		Authorities []json.RawMessage
		CAFiles     []json.RawMessage `json:"ca_files"`
		ClientFiles []json.RawMessage `json:"client_files"`
	}
	readSharedCases(t, "certificates.json", &file)
	for _, row := range slices.Concat(file.HostNames, file.Authorities, file.CAFiles, file.ClientFiles) {
		c := certificateCase{blocks: file.Blocks}
		if err := errors.Join(json.Unmarshal(file.Defaults, &c), json.Unmarshal(row, &c)); err != nil {
			t.Fatal(err)
		}
		t.Run(c.Name, func(t *testing.T) {
			result, err := c.run(t)
			if result != c.Result || c.Says != "" && !strings.Contains(err.Error(), c.Says) {
				t.Errorf("got %s (%v), want %s %s", result, err, c.Result, c.Says)
			}
		})
	}
}

func (c *certificateCase) run(t *testing.T) (result string, err error) {
	environ := []string{"TICKETING_TLS_CA=" + c.save(t, c.CA)}
	if c.ClientCert != "" {
		environ = append(environ, "TICKETING_TLS_CLIENT_CERT="+c.save(t, c.ClientCert),
			"TICKETING_TLS_CLIENT_KEY="+c.save(t, c.ClientKey))
	}
	config, err := FromEnviron(environ)
	if err != nil {
		return "unusable", err
	}
	server := c.startServer(t)
	config.Token = testToken
	dialer := dial.Dialer{
		Name:        []byte("test"),
		Credentials: config.credentials,
		Open:        func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", server) },
	}
	greeted, err := dialer.NewAddress(net.JoinHostPort(c.Host, "5225"), func(error) {}).Connect(t.Context())
	if errors.Is(err, ErrAuth) {
		return "distrusted", err
	}
	if err != nil {
		t.Fatal(err)
	}
	greeted.Stream.Close()
	return "connects", nil
}

// save writes a file of the case, and returns its path.
func (c *certificateCase) save(t *testing.T, template string) string {
	pairs := []string{"{repeated}", strings.Repeat(c.Repeated, c.Times)}
	for name, block := range c.blocks {
		pairs = append(pairs, "{"+name+"}", block)
	}
	text := strings.NewReplacer(pairs...).Replace(template)
	var content []byte
	switch c.Encoding {
	case "utf-16le":
		content, _ = binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
	case "utf-16be":
		content, _ = binary.Append(nil, binary.BigEndian, utf16.Encode([]rune(text)))
	case "latin1":
		for _, character := range text {
			content = append(content, byte(character))
		}
	default:
		content = []byte(text)
	}
	path := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startServer returns the address of a server that greets its first client.
func (c *certificateCase) startServer(t *testing.T) string {
	der := func(name string) []byte {
		block, _ := pem.Decode([]byte(c.blocks[name]))
		return block.Bytes
	}
	key, err := x509.ParsePKCS8PrivateKey(der("server_key"))
	if err != nil {
		t.Fatal(err)
	}
	certificate := tls.Certificate{PrivateKey: key}
	for _, name := range c.Server {
		certificate.Certificate = append(certificate.Certificate, der(name))
	}
	config := &tls.Config{Certificates: []tls.Certificate{certificate}}
	if c.ClientCert != "" {
		config.ClientAuth, config.ClientCAs = tls.RequireAndVerifyClientCert, x509.NewCertPool()
		config.ClientCAs.AppendCertsFromPEM([]byte(c.blocks["root"]))
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			if session := conn.(*tls.Conn); session.Handshake() == nil {
				binding, _ := tlsconf.Binding(session.ConnectionState()) // Without it, the client refuses the proof.
				grantAll(session, binding)
			}
		}
	}()
	return listener.Addr().String()
}
