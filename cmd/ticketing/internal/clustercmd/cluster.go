package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/cmd/ticketing/internal/folder"
	"ticketing.internal/server/config"
	"ticketing.internal/server/control"
	"ticketing.internal/tlsconf"
)

// What the help of several commands says about exit codes and variables.
const (
	cannotWrite    = "1 a file cannot be written"
	rejected       = "1 the cluster rejected the request, and nothing was changed"
	wrongUsage     = "64 the command line is wrong"
	usageOrSeat    = wrongUsage + ", or the cluster has no such seat"
	unknownOutcome = "76 the answer was lost, so the outcome is unknown"
	refusedSecret  = "77 the cluster secret or a certificate was refused, or the nodes require TLS"
	wrongSetting   = "78 a variable or a file is wrong"

	clusterSecretHelp = "TICKETING_CLUSTER_SECRET the secret that the nodes share (or TICKETING_CLUSTER_SECRET_FILE)"
)

// clusterEnviron returns the variables of a command that contacts nodes. peers says what it needs in TICKETING_PEERS.
func clusterEnviron(peers string) []string {
	return []string{
		"TICKETING_NODES the hosts of the cluster, as its nodes have them; the default of TICKETING_PEERS",
		"TICKETING_PEERS " + peers,
		clusterSecretHelp,
		"TICKETING_PEER_TLS_CERT this command's certificate, if the nodes use TLS; " +
			"also set TICKETING_PEER_TLS_KEY and TICKETING_PEER_TLS_CA",
		"TICKETING_ALLOW_PLAINTEXT yes: use plaintext with a node that has no TLS yet",
	}
}

// asksCluster completes c, which has its own flags already, to a command that asks a cluster. ask is called with a client of the
// cluster, before any node is asked.
func asksCluster(c *cli.Command, ask func(context.Context, *cli.Process, *control.Client) error) *cli.Command {
	var peers cli.ListFlag
	c.Flags.Var(&peers, "peer", "the `HOST[:PORT]` of a node; the default port is 5325; may be repeated")
	timeout := c.Flags.Duration("timeout", 10*time.Second, "how long to wait for DNS lookups, and then for an answer") // long enough for an election in between
	c.Environ = clusterEnviron("the peer addresses of the nodes, separated by commas (--peer)")
	c.Args = strings.TrimSpace(c.Args + " [--peer HOST[:PORT]]")
	c.Exits = append(c.Exits, "69 no node is reachable, or the cluster has no leader", refusedSecret, wrongSetting)
	slices.Sort(c.Exits)
	c.Run = func(p *cli.Process, args []string) error {
		if *timeout <= 0 {
			return cli.UsageError("--timeout %v: want a duration above 0s", *timeout)
		}
		client, err := clusterClient(p, peers)
		if err != nil {
			return err
		}
		ctx := cli.Interruptible()
		client.AwaitNames(ctx, *timeout)
		ctx, cancel := context.WithTimeout(ctx, *timeout)
		defer cancel()
		return ask(ctx, p, client)
	}
	return c
}

// clusterClient joins the flag --peer and the environment.
func clusterClient(p *cli.Process, flagged cli.ListFlag) (*control.Client, error) {
	env := p.Env()
	peers, err := peerAddresses(env, flagged)
	if err != nil {
		return nil, err
	}
	secrets, err := clusterSecrets(p)
	if err != nil {
		return nil, err
	}
	certificate, err := config.PeerCertificate(tlsconf.ServerFiles{
		Cert:     auth.CleanPath(env["TICKETING_PEER_TLS_CERT"]),
		Key:      auth.CleanPath(env["TICKETING_PEER_TLS_KEY"]),
		ClientCA: auth.CleanPath(env["TICKETING_PEER_TLS_CA"]),
	})
	if err != nil {
		return nil, cli.WithExit(cli.ExitConfig, err)
	}
	if certificate != nil {
		if certificate.AllowPlaintext, err = nodes.AllowsPlaintext(env); err != nil {
			return nil, cli.WithExit(cli.ExitConfig, err)
		}
	}
	return control.NewClient(peers, secrets, certificate), nil
}

// peerAddresses returns those of --peer, or else of TICKETING_PEERS.
func peerAddresses(env auth.Environment, flagged cli.ListFlag) ([]string, error) {
	list, from, code := flagged.String(), "--peer", cli.ExitUsage
	if list == "" {
		inEnv, err := nodes.PeerAddrs(env)
		if err != nil {
			return nil, cli.WithExit(cli.ExitConfig, err)
		}
		list, from, code = inEnv, "TICKETING_PEERS", cli.ExitConfig
	}
	if list == "" {
		return nil, cli.WithExit(cli.ExitConfig, errors.New("no peer address is given; set TICKETING_NODES as on "+
			"the nodes, or use --peer or TICKETING_PEERS, with TICKETING_CLUSTER_SECRET. "+
			"If `ticketing cluster init` has written your files, load them: "+
			"set -a; . FOLDER/operator/operator.env; set +a. For a single server, run `ticketing status`"))
	}
	peers, err := config.ParsePeers(list)
	if err != nil {
		return nil, cli.WithExit(code, fmt.Errorf("%s %q: %w", from, auth.ShowAddress(list), err))
	}
	return peers, nil
}

// clusterSecrets reads the cluster secrets of the environment.
func clusterSecrets(p *cli.Process) (*auth.ClusterSecrets, error) {
	read := sync.OnceValues(func() ([]byte, error) { // A pipe can be read only once.
		return auth.ReadSecretFile(auth.CleanPath(p.Env()["TICKETING_CLUSTER_SECRET_FILE"]))
	})
	files := func(string) ([]byte, error) { return read() }
	list, _, _ := p.Env().Secrets("TICKETING_CLUSTER_SECRET", files)
	folder.WarnOfSuspects(p.Stderr, "TICKETING_CLUSTER_SECRET", list)
	secrets, err := config.ClusterSecretsFromEnv(p.Env(), files)
	if secrets == nil && err == nil {
		err = errors.New("TICKETING_CLUSTER_SECRET is not set: set it to the secret that the nodes have, " +
			"or load operator.env. For a new cluster, ticketing gen-token makes one")
	}
	return secrets, cli.WithExit(cli.ExitConfig, err)
}
