package tlsconf

import (
	"crypto/tls"
	"errors"
	"fmt"

	"ticketing.internal/auth"
)

// ClientOptions says how a client checks the server and shows who it is. The zero value trusts the system's CAs and
// shows no certificate.
type ClientOptions struct {
	CA       string // PEM file of the CAs to trust in place of the system's
	Cert     string // PEM files of the client's certificate and key: both or neither
	Key      string
	Insecure bool // do not check the server's certificate; the token's proof, bound to the session, is then all there is
}

// ClientOptionsFromEnv returns what the TICKETING_TLS_ variables of a client in env say.
func ClientOptionsFromEnv(env map[string]string) (ClientOptions, error) {
	o := ClientOptions{
		CA:   auth.CleanPath(env["TICKETING_TLS_CA"]),
		Cert: auth.CleanPath(env["TICKETING_TLS_CLIENT_CERT"]),
		Key:  auth.CleanPath(env["TICKETING_TLS_CLIENT_KEY"]),
	}
	if text := auth.CleanValue(env["TICKETING_TLS_INSECURE"]); text != "" {
		var err error
		if o.Insecure, err = auth.ParseBool(text); err != nil {
			return o, fmt.Errorf("TICKETING_TLS_INSECURE=%q: %w", text, err)
		}
	}
	return o, nil
}

// NewClient reads the files once. The name to check the server's certificate against is the dialer's to set.
// An error names the file and what is wrong with it.
func NewClient(o ClientOptions) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: o.Insecure}
	if o.CA != "" {
		text, err := readFile("TLS CA", o.CA)
		if err != nil {
			return nil, err
		}
		if _, c.RootCAs, err = parseCA("TLS CA", o.CA, text); err != nil {
			return nil, err
		}
		explainSkipped(c.RootCAs, text)
	}
	if (o.Cert == "") != (o.Key == "") {
		return nil, errors.New("TLS: a client certificate and its key are needed together; give both or neither")
	}
	if o.Cert == "" {
		return c, nil
	}
	cert, err := readFile("TLS certificate", o.Cert)
	if err != nil {
		return nil, err
	}
	key, err := readFile("TLS key", o.Key)
	if err != nil {
		return nil, err
	}
	pair, err := parsePair(o.Cert, o.Key, cert, key)
	if err != nil {
		return nil, err
	}
	c.Certificates = []tls.Certificate{pair}
	return c, nil
}

// FollowClient is NewClient for a program that outlives its certificates. Each call of latest looks at the files, and
// returns the last configuration that could be made of them. The caller must not change it.
func FollowClient(o ClientOptions) (latest func() *tls.Config, err error) {
	var fields []*string
	var paths []string
	for _, field := range []*string{&o.CA, &o.Cert, &o.Key} {
		if *field != "" {
			fields, paths = append(fields, field), append(paths, *field)
		}
	}
	return auth.Follow(func(paths ...string) (*tls.Config, error) {
		for i, field := range fields {
			*field = paths[i]
		}
		return NewClient(o)
	}, paths...)
}
