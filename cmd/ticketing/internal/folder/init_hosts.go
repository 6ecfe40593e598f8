package folder

// The form `cluster init FOLDER HOST HOST HOST` writes the files of a new cluster, or those for other seats of a
// cluster that runs.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/server/config"
)

// HostsUsage is the command line that leads to WithHosts.
const HostsUsage = "ticketing cluster init FOLDER HOST HOST HOST [HOST HOST]"

const (
	afterLossName = "TICKETING_AFTER_LOSS"
	byMajority    = "refound-majority"
)

// WithHosts writes a folder for the seat of each host, with the recommended settings.
func (f *Init) WithHosts(p *cli.Process, hosts []string, now time.Time) error {
	list, err := nodes.ParseHosts(hosts)
	if errors.Is(err, nodes.ErrCount) {
		return cli.UsageError("%v, so name as many hosts after the folder, not %d. Use: %s",
			nodes.ErrCount, len(hosts), NodesUsage)
	}
	if err != nil {
		return cli.WithExit(cli.ExitUsage, err)
	}
	peers := nodes.Peers(list)
	f.TLS = !f.NoTLS
	if err := checkNewFolder(f.Dir, HostsUsage); err != nil {
		return err
	}
	loaded := loadedCluster(p.Env(), peers)
	if err := f.checkChange(p.Env(), loaded, peers); err != nil {
		return err
	}
	for i, peer := range peers {
		f.Domain.Seats[i+1] = peer
	}
	env := maps.Clone(p.Env())
	if loaded != nil {
		keepFingerprint(env, p.Stderr)
	}
	delete(env, whenEmpty)
	delete(env, afterLossName)
	f.settings = map[string]string{whenEmpty: "wait", afterLossName: byMajority}
	if loaded != nil {
		operatorFile := filepath.Join(f.Dir, "operator", operatorVariables)
		setting := auth.CleanValue(p.Env()[afterLossName])
		if firstSet(p.Env(), nodes.Variable) != "" {
			setting = cmp.Or(setting, byMajority)
		}
		f.changeSteps = changeSteps(operatorFile, loaded, peers, setting)
	}
	return f.WithSeats(p, env, now)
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
func (f *Init) checkChange(env auth.Environment, loaded, peers []string) error {
	const orUnload = "To write the files of another cluster, use a shell without this cluster's variables"
	list := firstSet(env, nodes.Variable, "TICKETING_PEERS")
	for i, addr := range loaded {
		if at := nodes.IndexOfPeer(peers, addr); at >= 0 && (at != i || peers[at] != addr) {
			return cli.UsageError("the node at %s has seat %d in the cluster of %s, and must keep "+
				"that seat and that spelling: give it as host %[2]d. %[4]s", addr, i+1, list, orUnload)
		}
	}
	if f.turnsTLSOn(env, loaded) {
		return checkTurningTLSOn(env, loaded, peers)
	}
	hasTLS := hasPeerTLS(env)
	if loaded == nil || hasTLS == !f.NoTLS {
		return nil
	}
	problem := "has no TLS: add --no-tls. " + howToTurnTLSOn
	if hasTLS {
		problem = "uses TLS, and this command cannot turn it off: leave out --no-tls"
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
