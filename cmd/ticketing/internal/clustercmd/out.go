package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/server/config"
	"ticketing.internal/server/control"
)

// folderFlag defines a flag that names a folder. It refuses an empty name, so "" means that the flag is not given.
func folderFlag(c *cli.Command, name, usage string) *string {
	dir := new(string)
	c.Flags.Func(name, usage, func(text string) error {
		if *dir = auth.CleanPath(text); *dir == "" {
			return errors.New("want the name of a folder")
		}
		return nil
	})
	return dir
}

// initFolders are the flags of `cluster init` that make it write folders.
type initFolders struct {
	dir                            *string
	hosts                          cli.ListFlag
	tls, noTLS, clientCertificates bool

	// Only the form with hosts sets these.
	settings    map[string]string // variables that every seat gets, whatever the environment says
	changeSteps string            // what to do next, if the files are for a cluster that runs
}

func (f *initFolders) register(c *cli.Command) {
	c.Flags.Var(&f.hosts, "nodes", "the 3 or 5 `hosts` of the cluster, with commas, in the order of their seats")
	f.dir = folderFlag(c, "out", "with --seat: write the files into this `folder`")
	c.Flags.BoolVar(&f.tls, "tls", false, "with --out: create certificate authorities, and use TLS on all ports")
	c.Flags.BoolVar(&f.noTLS, "no-tls", false, "use no TLS; the traffic can then be read and altered")
	c.Flags.BoolVar(&f.clientCertificates, "client-certificates", false,
		"with TLS: clients must show a certificate on the client and admin ports")
}

// wanted reports whether any of the flags is given.
func (f *initFolders) wanted() bool { return *f.dir != "" || f.tls || f.clientCertificates }

// writtenFolders is what --json prints with --out.
type writtenFolders struct {
	Expires time.Time `json:"expires,omitzero"` // of the credential, if the folders have one
	Folders []string  `json:"folders"`
}

// run writes a folder for each seat of d, one for clients and one for the operator.
func (f *initFolders) run(
	c *cli.Command, p *cli.Process, env auth.Environment, d *control.NewDomain, asJSON bool,
) error {
	if *f.dir == "" || f.clientCertificates && !f.tls {
		return cli.UsageError("--tls goes with --out, and --client-certificates with both")
	}
	now := time.Now()
	s, err := newSetup(env, f.tls, now, p.Stderr)
	if err != nil {
		return err
	}
	s.keepDefaultsOfNodes(env, p.Stderr)
	s.clientCertificates = f.clientCertificates
	maps.Copy(s.settings, f.settings)
	// After a loss even waiting nodes get a credential, because their addresses or secrets may be new.
	needsBootstrap := s.waits() && !d.AfterLoss
	if needsBootstrap {
		if err := refuseCredentialFlags(c); err != nil {
			return err
		}
	}
	credential, ends, err := s.mintBootstrap(d, now)
	if err != nil {
		return err
	}
	lines := credentialLines("TICKETING_BOOTSTRAP", credential, ends)
	nextSteps := fmt.Sprintf("Start all nodes before %s: systemctl enable --now ticketing\n",
		ends.UTC().Format(time.RFC3339))
	if needsBootstrap {
		lines, ends, nextSteps = "", time.Time{}, bootstrapSteps(filepath.Join(*f.dir, "operator", operatorVariables))
	}
	seats, err := addressesOfSeats(d.Seats)
	if err != nil {
		return err
	}
	if d.AfterLoss {
		err = s.keepSecurity(env, seats)
	} else if f.changeSteps != "" {
		err, nextSteps = cli.WithExit(cli.ExitConfig, s.matchSecurity(env, seats)), f.changeSteps
	}
	if err != nil {
		return err
	}
	folders, err := s.writeCluster(*f.dir, seats, lines, now)
	if err != nil {
		return err
	}
	s.tellOrigins(p.Stderr, env, d.AfterLoss, now)
	if asJSON {
		return cli.WriteJSON(p.Stdout, writtenFolders{ends.UTC().Truncate(time.Millisecond), folders})
	}
	var text strings.Builder
	for i, at := range seats {
		fmt.Fprintf(&text, "%s: copy its files to %s on %s\n", folders[i], config.Folder, at.Host)
		if f.settings != nil { // A host's port is easily mistaken for that of the clients.
			fmt.Fprintf(&text, "  for clients %s, peers %s, admin %s\n", at.Client, at.Peer, at.Admin)
		}
	}
	return p.Print(text.String() + whereTheRestGoes(*f.dir) + nextSteps)
}

// mintBootstrap makes the credential of d. This also checks the seats, and the clock that certificates need.
func (s *clusterSetup) mintBootstrap(d *control.NewDomain, now time.Time) (text string, ends time.Time, err error) {
	if d.Secrets, err = auth.NewClusterSecrets([]byte(s.secrets["cluster-secret"][0])); err != nil {
		return "", ends, cli.WithExit(cli.ExitConfig, fmt.Errorf("TICKETING_CLUSTER_SECRET: %w", err))
	}
	return mintBootstrap(d, now)
}

// tellOrigins says what new folders have taken from the environment, and warns of what they have not.
func (s *clusterSetup) tellOrigins(w io.Writer, env auth.Environment, afterLoss bool, now time.Time) {
	if len(s.reused) > 0 {
		fmt.Fprintf(w, "taken from the environment: %s\n", strings.Join(s.reused, ", "))
	}
	s.tellSecurity(w, env, afterLoss)
	warnIfShortened(w, now, certificateLifetime, s.serverCA, s.nodeCA)
}

// whereTheRestGoes says what to do with the folders of the clients and of the operator.
func whereTheRestGoes(dir string) string {
	return fmt.Sprintf("%s: copy its files to %s on the machines of clients\n%s: keep it, and load %s for commands\n",
		filepath.Join(dir, "client"), config.Folder, filepath.Join(dir, "operator"), operatorVariables)
}

// addressesOfSeats returns the addresses of the seats from 1 on, which must all differ.
func addressesOfSeats(peers map[int]string) ([]nodes.Node, error) {
	var list []string
	for seat := 1; seat <= len(peers); seat++ {
		list = append(list, peers[seat])
	}
	seats, err := nodes.AtPeers(list)
	return seats, cli.WithExit(cli.ExitUsage, err)
}

// writeCluster writes all folders, or none. It returns those of the seats, of the clients and of the operator.
func (s *clusterSetup) writeCluster(
	dir string, seats []nodes.Node, credential string, now time.Time,
) (folders []string, err error) {
	home, err := filepath.Abs(filepath.Join(dir, "operator"))
	if err != nil {
		return nil, err
	}
	for _, at := range seats {
		s.peers = append(s.peers, at.Peer)
	}
	var out newFiles
	write := func(f *folder, name, variables string, public ...string) {
		folders = append(folders, filepath.Join(dir, name))
		if out.err == nil {
			out.err = f.err
		}
		f.write(&out, folders[len(folders)-1], variables, public...)
	}
	for i, at := range seats {
		f := s.seatFolder(i+1, true, at, now)
		f.text.WriteString(credential)
		write(f, fmt.Sprint("seat-", i+1), seatVariables)
	}
	write(s.clientFolder(seats, now), "client", clientVariables, publicClientFiles()...)
	write(s.operatorFolder(home, seats, now), "operator", operatorVariables)
	if out.err != nil {
		return nil, out.undo(out.err)
	}
	return folders, nil
}

// replacementFolder is `cluster replace --out`.
type replacementFolder struct {
	dir, peer string
	seat      int
	valid     time.Duration
	asJSON    bool
}

// run writes the folder first, and adds the credential last: a folder that cannot be written leaves the cluster alone.
func (r *replacementFolder) run(ctx context.Context, p *cli.Process, client *control.Client, peerFlag string) error {
	s, err := existingSetup(p.Env(), p.Stderr)
	if err != nil {
		return err
	}
	at, err := nodes.AtPeer(r.peer)
	if err != nil {
		return cli.WithExit(cli.ExitUsage, err)
	}
	if s.waits() {
		s.peers, err = peersAfterMove(p.Env(), r.seat, r.peer)
	} else {
		s.peers, err = peerAddresses(p.Env(), auth.SplitList(peerFlag))
	}
	if err != nil {
		return err
	}
	if err := s.keepSecurity(p.Env(), []nodes.Node{at}); err != nil {
		return err
	}
	now := time.Now()
	f := s.seatFolder(r.seat, false, at, now)
	out := newFiles{err: f.err}
	if f.write(&out, r.dir, seatVariables); out.err != nil {
		return out.undo(out.err)
	}
	prepared, err := client.Prepare(ctx, r.seat, r.peer, r.valid)
	if err != nil {
		return out.undo(err)
	}
	variables, err := os.OpenFile(filepath.Join(r.dir, seatVariables), os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		err = writeAndClose(variables, []byte(credentialLines("TICKETING_JOIN", prepared.Credential, prepared.Expires)))
	}
	if err != nil {
		err = fmt.Errorf("%w; the replacement is prepared: run `ticketing cluster abort`, and try again", err)
		return out.undo(cli.WithExit(cli.ExitNegative, err))
	}
	warnIfShortened(p.Stderr, now, certificateLifetime, s.serverCA, s.nodeCA)
	if r.asJSON {
		return cli.WriteJSON(p.Stdout, writtenFolders{prepared.Expires.UTC(), []string{r.dir}})
	}
	text := fmt.Sprintf("%s: copy its files to %s on %s\nStart the node before %s: systemctl enable --now "+
		"ticketing\nThen put its address into %s and %s.\n", r.dir, config.Folder, at.Host,
		prepared.Expires.UTC().Format(time.RFC3339), operatorVariables, clientVariables)
	if s.waits() {
		text += fmt.Sprintf("If the address is new, set TICKETING_PEERS=%s on every node, in every seat's folder "+
			"and in %s. With an outdated list, `ticketing cluster bootstrap` could start a second cluster.\n",
			strings.Join(s.peers, ","), operatorVariables)
	}
	return p.Print(text)
}
