package folder

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/cmd/ticketing/internal/certificates"
	"ticketing.internal/server/config"
	"ticketing.internal/server/control"
)

// Replacement describes the folder that `cluster replace --out` writes for a new machine.
type Replacement struct {
	Dir      string
	Seat     int
	PeerAddr string
	Peers    []string // The new node contacts these addresses, unless it waits for a bootstrap.
	JSON     bool
}

// Write writes the folder, and only then calls prepare, which asks the cluster for the credential. So a folder that
// cannot be written leaves the cluster alone.
func (r Replacement) Write(p *cli.Process, now time.Time, prepare func() (*control.Prepared, error)) error {
	s, err := existingSetup(p.Env(), p.Stderr)
	if err != nil {
		return err
	}
	at, err := nodes.AtPeer(r.PeerAddr)
	if err != nil {
		return cli.WithExit(cli.ExitUsage, err)
	}
	s.peers = r.Peers
	if s.waits() {
		if s.peers, err = peersAfterMove(p.Env(), r.Seat, r.PeerAddr); err != nil {
			return err
		}
	}
	if err := s.keepSecurity(p.Env(), []nodes.Node{at}); err != nil {
		return err
	}
	f := s.seatFolder(r.Seat, false, at, now)
	out := newFiles{err: f.err}
	if f.write(&out, r.Dir, seatVariables); out.err != nil {
		return out.undo(out.err)
	}
	prepared, err := prepare()
	if err != nil {
		return out.undo(err)
	}
	variables, err := os.OpenFile(filepath.Join(r.Dir, seatVariables), os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		err = writeAndClose(variables, []byte(credentialLines("TICKETING_JOIN", prepared.Credential, prepared.Expires)))
	}
	if err != nil {
		err = fmt.Errorf("%w; the replacement is prepared: run `ticketing cluster abort`, and try again", err)
		return out.undo(cli.WithExit(cli.ExitNegative, err))
	}
	certificates.WarnIfShortened(p.Stderr, now, certificates.Lifetime, s.serverCA, s.nodeCA)
	if r.JSON {
		return cli.WriteJSON(p.Stdout, writtenFolders{prepared.Expires.UTC(), []string{r.Dir}})
	}
	text := fmt.Sprintf("%s: copy its files to %s on %s\nStart the node before %s: systemctl enable --now "+
		"ticketing\nThen put its address into %s and %s.\n", r.Dir, config.Folder, at.Host,
		prepared.Expires.UTC().Format(time.RFC3339), operatorVariables, clientVariables)
	if s.waits() {
		text += fmt.Sprintf("If the address is new, set TICKETING_PEERS=%s on every node, in every seat's folder "+
			"and in %s. With an outdated list, `ticketing cluster bootstrap` could start a second cluster.\n",
			strings.Join(s.peers, ","), operatorVariables)
	}
	return p.Print(text)
}

// peersAfterMove returns the TICKETING_PEERS of a waiting node that takes over seat at the peer address addr. It does
// not use --peer, which may name any nodes in any order.
func peersAfterMove(env auth.Environment, seat int, addr string) ([]string, error) {
	peers, err := config.ParsePeers(auth.CleanValue(env["TICKETING_PEERS"]))
	if err == nil {
		err = config.CheckSeatAddresses(peers)
	}
	if err != nil {
		return nil, cli.WithExit(cli.ExitConfig,
			fmt.Errorf("with %s=wait, the new node needs this command's TICKETING_PEERS: %w", whenEmpty, err))
	}
	if seat > len(peers) {
		return nil, cli.UsageError("--seat %d: TICKETING_PEERS has the seats 1 to %d", seat, len(peers))
	}
	peers[seat-1] = addr
	return peers, nil
}
