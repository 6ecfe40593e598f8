package config

import (
	"strings"
	"testing"

	"ticketing.internal/tlsconf"
)

func TestAddressesToConnectTo(t *testing.T) {
	for addr, good := range map[string]bool{
		"10.0.0.1:5325": true, "n1:5325": true, "[::1]:5325": true,
		"": false, "n1": false, "n1:0": false, ":5325": false, "0.0.0.0:5325": false, "[::]:5325": false, "n1:70000": false, "a b:1": false,
		"10.0.0.010:5325": false, "10.1:7": false,
		strings.Repeat("a", 250) + ":5325": true, strings.Repeat("a", 251) + ":5325": false,
	} {
		if err := CheckDialAddress(addr); (err == nil) != good {
			t.Errorf("%q: %v", addr, err)
		}
	}
}

func TestCertificateOfAPeer(t *testing.T) {
	for name, test := range map[string]struct {
		files tlsconf.ServerFiles
		want  string // in the error; "": plaintext
	}{
		"none": {tlsconf.ServerFiles{}, ""},
		"half": {tlsconf.ServerFiles{Cert: "cert.pem"}, "all or none"},
		"gone": {tlsconf.ServerFiles{Cert: "/none/c", Key: "/none/k", ClientCA: "/none/ca"}, `TICKETING_PEER_TLS_CERT="/none/c"`},
	} {
		r, err := PeerCertificate(test.files)
		if r != nil || (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, %v", name, r, err)
		}
	}
}
