package clustercmd

// The form `cluster init FOLDER HOST HOST HOST`. It also writes the files for other seats of a cluster that runs.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/server/config"
	"ticketing.internal/server/control"
)

const (
	hostsUsage    = "ticketing cluster init FOLDER HOST HOST HOST [HOST HOST]"
	afterLossName = "TICKETING_AFTER_LOSS"
	byMajority    = "refound-majority"
)

// runWithHosts writes the folders of a cluster with the recommended settings. args are the folder and the hosts.
func (f *initFolders) runWithHosts(
	c *cli.Command, p *cli.Process, d *control.NewDomain, args []string, asJSON bool,
) error {
	if err := f.checkFlagsWithHosts(c, hostsUsage); err != nil {
		return err
	}
	list, err := nodes.ParseHosts(args[1:])
	if errors.Is(err, nodes.ErrCount) {
		return cli.UsageError("%v, so name as many hosts after the folder, not %d. Use: %s",
			nodes.ErrCount, len(args)-1, nodesUsage)
	}
	if err != nil {
		return cli.WithExit(cli.ExitUsage, err)
	}
	peers := nodes.Peers(list)
	*f.dir, f.tls = auth.CleanPath(args[0]), !f.noTLS
	if err := checkNewFolder(*f.dir, hostsUsage); err != nil {
		return err
	}
	loaded := loadedCluster(p.Env(), peers)
	if err := f.checkChange(p.Env(), loaded, peers); err != nil {
		return err
	}
	for i, peer := range peers {
		d.Seats[i+1] = peer
	}
	env := maps.Clone(p.Env())
	delete(env, whenEmpty)
	delete(env, afterLossName)
	f.settings = map[string]string{whenEmpty: "wait", afterLossName: byMajority}
	if loaded != nil {
		operatorFile := filepath.Join(*f.dir, "operator", operatorVariables)
		setting := auth.CleanValue(p.Env()[afterLossName])
		if firstSet(p.Env(), nodes.Variable) != "" {
			setting = cmp.Or(setting, byMajority)
		}
		f.changeSteps = changeSteps(operatorFile, loaded, peers, setting)
	}
	return f.run(c, p, env, d, asJSON)
}

func (f *initFolders) checkFlagsWithHosts(c *cli.Command, usage string) error {
	switch {
	case c.Given("seat") || c.Given("out"):
		return cli.UsageError("--seat and --out do not go with FOLDER and HOST arguments. Use: %s", usage)
	case c.Given("after-loss"):
		return cli.UsageError("a lost cluster needs no new files: start all nodes with the files that you have, " +
			"and run `ticketing cluster bootstrap --after-loss`")
	case f.noTLS && (f.tls || f.clientCertificates):
		return cli.UsageError("--no-tls goes with neither --tls nor --client-certificates")
	case c.Given("tls") && !f.tls:
		return cli.UsageError("to turn TLS off, give --no-tls")
	}
	return nil
}

// checkNewFolder returns an error unless dir is a new or empty folder.
func checkNewFolder(dir, usage string) error {
	_, notIP := netip.ParseAddr(dir)
	if dir == "" || notIP == nil {
		return cli.UsageError("the first argument is the folder to write, and not %q. Use: %s", dir, usage)
	}
	info, err := os.Stat(dir)
	if entries, _ := os.ReadDir(dir); err == nil && (!info.IsDir() || len(entries) > 0) {
		return cli.UsageError("%s exists, and nothing is overwritten: name a new folder", dir)
	}
	return nil
}

// loadedCluster returns the peer addresses of the cluster whose variables are loaded, if one of its nodes is among
// peers. Otherwise the files are for another cluster, and it returns nil.
func loadedCluster(env auth.Environment, peers []string) []string {
	addrs, _ := nodes.PeerAddrs(env)
	loaded, err := config.ParsePeers(cmp.Or(addrs, auth.CleanValue(env["TICKETING_PEERS"]))) // The two may differ.
	hasSecret := firstSet(env, "TICKETING_CLUSTER_SECRET", "TICKETING_CLUSTER_SECRET_FILE") != ""
	stays := slices.ContainsFunc(loaded, func(addr string) bool { return nodes.IndexOfPeer(peers, addr) >= 0 })
	if err != nil || !hasSecret || !stays || config.CheckSeatAddresses(loaded) != nil {
		return nil
	}
	return loaded
}

// checkChange returns an error if the nodes of the loaded cluster could not take the new files one after another.
func (f *initFolders) checkChange(env auth.Environment, loaded, peers []string) error {
	const orUnload = "To write the files of another cluster, use a shell without this cluster's variables"
	list := firstSet(env, nodes.Variable, "TICKETING_PEERS")
	for i, addr := range loaded {
		if at := nodes.IndexOfPeer(peers, addr); at >= 0 && (at != i || peers[at] != addr) {
			return cli.UsageError("the node at %s has seat %d in the cluster of %s, and must keep "+
				"that seat and that spelling: give it as host %[2]d. %[4]s", addr, i+1, list, orUnload)
		}
	}
	hasTLS := firstSet(env, "TICKETING_PEER_TLS_CA", "TICKETING_PEER_TLS_CERT") != ""
	if loaded == nil || hasTLS == !f.noTLS {
		return nil
	}
	problem := "has no TLS, and a running cluster cannot turn it on: add --no-tls"
	if hasTLS {
		problem = "uses TLS, and a running cluster cannot turn it off: leave out --no-tls"
	}
	return cli.UsageError("the cluster of %s %s. %s", list, problem, orUnload)
}

// changeSteps says how the cluster at the addresses loaded gets to the addresses peers. setting is the
// TICKETING_AFTER_LOSS that it has.
func changeSteps(operatorFile string, loaded, peers []string, setting string) string {
	var staying, added, dropped []string
	for _, addr := range peers {
		if slices.Contains(loaded, addr) {
			staying = append(staying, addr)
		} else {
			added = append(added, addr)
		}
	}
	for _, addr := range loaded {
		if !slices.Contains(peers, addr) {
			dropped = append(dropped, addr)
		}
	}
	steps := []string{"Copy the files to the nodes at " + strings.Join(staying, ", ") + ", and restart these " +
		"nodes one after another: systemctl restart ticketing"}
	if len(added) > 0 {
		steps = append(steps, "Copy the files to the new nodes at "+strings.Join(added, ", ")+
			", and start them: systemctl enable --now ticketing")
	}
	steps = append(steps, "Load the operator's new variables: "+loadCommand(operatorFile))
	if !slices.Equal(loaded, peers) {
		steps = append(steps, "Start a new cluster on these seats, which loses the held locks: "+
			"ticketing cluster bootstrap --start-over")
	}
	if len(dropped) > 0 {
		steps = append(steps, "Stop the nodes at "+strings.Join(dropped, ", ")+", and wipe their state directories")
	}
	text := numberedSteps(append(steps, "Give the clients their new files")...)
	if !strings.EqualFold(setting, byMajority) {
		text += fmt.Sprintf("The new files change %s from %s to %s. Once all nodes have that, the cluster refuses "+
			"older versions for good.\n", afterLossName, cmp.Or(setting, "wait"), byMajority)
	}
	return text
}
