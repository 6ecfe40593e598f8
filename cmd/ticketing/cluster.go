package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/server/config"
	"ticketing.internal/server/control"
	"ticketing.internal/tlsconf"
)

// asksCluster completes c, which has its own flags already, to a command that asks a cluster. ask is called with a client of the
// cluster, before any node is asked.
func asksCluster(c *command, ask func(context.Context, *process, *control.Client) error) *command {
	var peers listFlag
	c.flags.Var(&peers, "peer", "`HOST[:PORT]` of a node's peer port, 5325 by default; may be repeated")
	timeout := c.flags.Duration("timeout", 10*time.Second, "how long to wait for an answer") // long enough for an election in between
	c.environ = []string{
		"TICKETING_PEERS peer addresses of nodes, with commas between them (--peer)",
		"TICKETING_CLUSTER_SECRET the cluster secret (or TICKETING_CLUSTER_SECRET_FILE)",
		"TICKETING_PEER_TLS_CERT PEM file, where nodes use TLS; with TICKETING_PEER_TLS_KEY and TICKETING_PEER_TLS_CA",
	}
	c.args = strings.TrimSpace(c.args + " [--peer HOST[:PORT]]")
	c.exits = append(c.exits, "69 no node reachable, or none that leads",
		"77 another cluster secret, a certificate, or none where nodes use TLS", "78 configuration")
	slices.Sort(c.exits)
	c.run = func(p *process, args []string) error {
		if *timeout <= 0 {
			return usageError("--timeout %v: want a duration above 0s", *timeout)
		}
		client, err := clusterClient(p, peers)
		if err != nil {
			return err
		}
		ctx := interruptible()
		ctx, cancel := context.WithTimeout(ctx, *timeout)
		defer cancel()
		return ask(ctx, p, client)
	}
	return c
}

// clusterClient joins the flag --peer and the environment.
func clusterClient(p *process, peers listFlag) (*control.Client, error) {
	env := p.env()
	if err := checkPeers(peers); err != nil {
		return nil, usageError("--peer %v", err)
	}
	if list := env["TICKETING_PEERS"]; len(peers) == 0 && list != "" {
		if err := errors.Join(peers.Set(list), checkPeers(peers)); err != nil {
			return nil, withExit(exitConfig, fmt.Errorf("TICKETING_PEERS=%q: %w", auth.ShowAddress(list), err))
		}
	}
	if len(peers) == 0 {
		return nil, withExit(exitConfig, errors.New("no peer address is given; use --peer or TICKETING_PEERS, with TICKETING_CLUSTER_SECRET. For a single server, run `ticketing status`"))
	}
	secrets, err := p.clusterSecrets()
	if err != nil {
		return nil, err
	}
	certificate, err := config.PeerCertificate(tlsconf.ServerFiles{
		Cert: env["TICKETING_PEER_TLS_CERT"], Key: env["TICKETING_PEER_TLS_KEY"], ClientCA: env["TICKETING_PEER_TLS_CA"],
	})
	if err != nil {
		return nil, withExit(exitConfig, err)
	}
	return control.NewClient(peers, secrets, certificate), nil
}

// checkPeers adds the default port to the addresses that have none, and reports all that are wrong.
func checkPeers(peers []string) error {
	var problems []error
	for i, addr := range peers {
		if _, _, err := net.SplitHostPort(addr); err != nil { // it has no port, or is IPv6, whose colons are its own
			peers[i] = net.JoinHostPort(strings.Trim(addr, "[]"), "5325")
		}
		if err := config.CheckDialAddress(peers[i]); err != nil {
			problems = append(problems, fmt.Errorf("%q: %w", auth.ShowAddress(addr), err))
		}
	}
	return errors.Join(problems...)
}

// clusterSecrets reads the cluster secrets of the environment.
func (p *process) clusterSecrets() (*auth.ClusterSecrets, error) {
	const name = "TICKETING_CLUSTER_SECRET"
	texts, _, err := p.env().Secrets(name, auth.ReadSecretFile)
	if err != nil {
		return nil, withExit(exitConfig, err)
	}
	if len(texts) == 0 {
		return nil, withExit(exitConfig, errors.New(name+" is not set: it is what the nodes have (ticketing gen-token makes one)"))
	}
	list := make([][]byte, len(texts))
	for i, text := range texts {
		list[i] = []byte(text)
	}
	secrets, err := auth.NewClusterSecrets(list...)
	if err != nil {
		err = withExit(exitConfig, fmt.Errorf("%s: %w", name, err))
	}
	return secrets, err
}
