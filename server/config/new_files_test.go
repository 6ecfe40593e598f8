package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ticketing.internal/tlsconf"
	"ticketing.internal/tlsconf/tlstest"
)

// nodeFolder writes the files of a node. Its two ports have the certificates node and server.
func nodeFolder(t *testing.T, token string, node, server tlstest.Files) string {
	folder := t.TempDir()
	files := map[string][]byte{"token": []byte(token)}
	for name, from := range map[string]string{
		"node.crt": node.Cert, "node.key": node.Key, "node-ca.crt": node.CA,
		"server.crt": server.Cert, "server.key": server.Key,
	} {
		files[name], _ = os.ReadFile(from)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(folder, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func TestNewFilesThatWouldCutANodeOffAreRefused(t *testing.T) {
	const token, clusterSecret = "the-secret-of-the-clients", "the-secret-of-the-nodes"
	now, ca := time.Now(), tlstest.NewAuthority(t, "ours")
	own := []string{"n1"}
	good := ca.Issue(tlsconf.Subject{Hosts: []string{"n1", "n2", "n3"}})
	moved := ca.Issue(tlsconf.Subject{Hosts: []string{"n1", "n9", "n3"}})
	other := ca.Issue(tlsconf.Subject{Hosts: []string{"n2"}})
	expired := ca.Issue(tlsconf.Subject{Hosts: own, NotAfter: now.Add(-time.Minute)})
	early := ca.Issue(tlsconf.Subject{Hosts: own, NotBefore: now.Add(time.Hour)})
	serverOnly := ca.Issue(tlsconf.Subject{Hosts: own, Usage: tlsconf.ForServer})
	newCA := tlstest.New(t, own...)
	foreign, distrusted := newCA, good
	foreign.CA, distrusted.CA = good.CA, newCA.CA

	check := func(inUse, fresh string) error {
		c, err := FromEnv([]string{
			"TICKETING_PEER_LISTEN=:5325", "TICKETING_PEERS=n1,n2,n3", "TICKETING_SEAT=1",
			"TICKETING_ADVERTISE=n1:5225", "TICKETING_STATE_DIR=/state", "TICKETING_CLUSTER_SECRET=" + clusterSecret,
			"TICKETING_TOKEN_FILE=" + inUse + "/token", "TICKETING_PEER_TLS_CA=" + inUse + "/node-ca.crt",
			"TICKETING_PEER_TLS_CERT=" + inUse + "/node.crt", "TICKETING_PEER_TLS_KEY=" + inUse + "/node.key",
			"TICKETING_TLS_CERT=" + inUse + "/server.crt", "TICKETING_TLS_KEY=" + inUse + "/server.key",
		})
		if err != nil {
			t.Fatal(err)
		}
		return c.CheckNewFiles(inUse, fresh, now)
	}
	inUse := nodeFolder(t, token, good, good)
	for name, c := range map[string]struct {
		token        string
		node, server tlstest.Files
		want         string // want is a part of the error, or "" for no error.
	}{
		"another seat has moved":  {token, moved, moved, ""},
		"a new CA":                {token, newCA, newCA, ""},
		"expired":                 {token, expired, good, "node.crt expired at"},
		"expired for clients":     {token, good, expired, "server.crt expired at"},
		"not valid yet":           {token, early, good, "is not valid before"},
		"from another CA":         {token, foreign, good, "would not trust it"},
		"its CA is dropped":       {token, distrusted, good, "would not trust it"},
		"not for dialling":        {token, serverOnly, good, "would not trust it"},
		"of another node":         {token, other, good, "does not name n1"},
		"of another, for clients": {token, good, other, "does not name n1"},
		"a blank secret":          {"\n", good, good, "TICKETING_TOKEN_FILE"},
		"only a comment":          {"# write the secret here", good, good, "only a comment"},
		"the cluster's secret":    {clusterSecret, good, good, "two different secrets"},
	} {
		err := check(inUse, nodeFolder(t, c.token, c.node, c.server))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if err := check(nodeFolder(t, token, expired, expired), nodeFolder(t, token+"2", expired, expired)); err != nil {
		t.Errorf("a certificate that has expired in use keeps a stolen secret from being replaced: %v", err)
	}
}
