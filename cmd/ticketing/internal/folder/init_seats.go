package folder

// The form `cluster init --out FOLDER --seat 1=HOST:PORT ...` writes a folder for each seat.

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/server/config"
)

// WithSeats writes a folder for each seat of f.Domain, one for clients and one for the operator.
func (f *Init) WithSeats(p *cli.Process, env auth.Environment, now time.Time) error {
	d := f.Domain
	s, err := newSetup(env, f.TLS, now, p.Stderr)
	if err != nil {
		return err
	}
	if f.changeSteps == "" {
		s.addFingerprint()
	}
	s.keepDefaultsOfNodes(env, p.Stderr)
	s.clientCertificates = f.ClientCertificates
	maps.Copy(s.settings, f.settings)
	// After a loss even waiting nodes get a credential, because their addresses or secrets may be new.
	needsBootstrap := s.waits() && !d.AfterLoss
	if needsBootstrap && f.NeedsCredential != nil {
		return f.NeedsCredential
	}
	credential, ends, err := s.mintBootstrap(d, now)
	if err != nil {
		return err
	}
	lines := credentialLines("TICKETING_BOOTSTRAP", credential, ends)
	nextSteps := fmt.Sprintf("Start all nodes before %s: systemctl enable --now ticketing\n",
		ends.UTC().Format(time.RFC3339))
	if needsBootstrap {
		lines, ends, nextSteps = "", time.Time{}, bootstrapSteps(filepath.Join(f.Dir, "operator", operatorVariables))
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
	folders, err := s.writeCluster(f.Dir, seats, lines, now)
	if err != nil {
		return err
	}
	s.tellOrigins(p.Stderr, env, d.AfterLoss, now)
	if f.JSON {
		return cli.WriteJSON(p.Stdout, writtenFolders{ends.UTC().Truncate(time.Millisecond), folders})
	}
	var text strings.Builder
	for i, at := range seats {
		fmt.Fprintf(&text, "%s: copy its files to %s on %s\n", folders[i], config.Folder, at.Host)
		if f.settings != nil { // A host's port is easily mistaken for that of the clients.
			fmt.Fprintf(&text, "  for clients %s, peers %s, admin %s\n", at.Client, at.Peer, at.Admin)
		}
	}
	return p.Print(text.String() + whereTheRestGoes(f.Dir) + nextSteps)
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
