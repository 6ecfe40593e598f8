package tlsconf

import (
	"crypto/tls"
	"errors"
	"fmt"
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
		CA:       env["TICKETING_TLS_CA"],
		Cert:     env["TICKETING_TLS_CLIENT_CERT"],
		Key:      env["TICKETING_TLS_CLIENT_KEY"],
		Insecure: env["TICKETING_TLS_INSECURE"] == "yes",
	}
	if text := env["TICKETING_TLS_INSECURE"]; text != "" && text != "no" && text != "yes" {
		return o, fmt.Errorf("TICKETING_TLS_INSECURE=%q: use yes or no", text)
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
