//go:build clusters

package server

import (
	"crypto/tls"
	"net/netip"
	"testing"

	"ticketing.internal/server/config"
	"ticketing.internal/tlsconf/tlstest"
	"ticketing.internal/wire"
)

func TestNodesAreToldIfTheCertificateHasTheAdvertisedHost(t *testing.T) {
	t.Parallel()
	for name, wantOffer := range map[string]bool{"all hosts": true, "only the balancer": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := newCluster(t, 3)
			hosts := []string{"balancer.test"}
			if wantOffer {
				for _, addr := range cluster.clients {
					hosts = append(hosts, netip.MustParseAddrPort(addr).Addr().String())
				}
			}
			files := tlstest.New(t, hosts...)
			for i := range cluster.nodes {
				cluster.start(i, func(c *config.Config) { c.TLS.Cert, c.TLS.Key = files.Cert, files.Key })
			}
			cluster.bootstrap()
			trust := &tls.Config{RootCAs: files.Pool(t), ServerName: hosts[0]}
			c := cluster.leader().dialTLS(t, trust).login("", "test")
			question := wire.AppendRequest(nil, &wire.Request{Op: wire.OpNodes, Owner: 7})
			c.send(join(ping(wire.FeaturesOwner), question, ping(8)))

			features := wire.Features(c.expect(wire.OpPong, 0, wire.FeaturesOwner).Token)
			if offered := features&wire.FeatureNodes != 0; offered != wantOffer {
				t.Fatalf("the features are %#x", features)
			}
			if wantOffer {
				for i, addr := range cluster.clients {
					if r := c.expect(wire.OpNode, uint16(i+1), 7); string(r.Text) != addr || r.Token == 0 {
						t.Errorf("seat %d is at %s in term %d; want %s", i+1, r.Text, r.Token, addr)
					}
				}
			}
			c.expect(wire.OpPong, 0, 8)
		})
	}
}
