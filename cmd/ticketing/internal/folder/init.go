package folder

import (
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/ticketing/internal/certificates"
	"ticketing.internal/server/config"
	"ticketing.internal/server/control"
)

// Init says how to write the folders of a cluster. It has a method for each form of `cluster init`.
type Init struct {
	Dir                            string
	TLS, NoTLS, ClientCertificates bool // TLS is the default, except in WithSeats.
	JSON                           bool
	Domain                         *control.NewDomain
	// NeedsCredential is the error to return if the folders get no credential. It is nil if they may do without.
	NeedsCredential error

	// Only WithHosts sets these.
	settings    map[string]string // Every seat gets these variables, whatever the environment says.
	changeSteps string            // These are the next steps if the files are for a running cluster.

	allowPlaintext bool // Only WithNodes sets it, from TICKETING_ALLOW_PLAINTEXT.
}

// writtenFolders is what --json prints with --out.
type writtenFolders struct {
	Expires time.Time `json:"expires,omitzero"` // The credential expires then. It is zero without a credential.
	Folders []string  `json:"folders"`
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

// MintBootstrap calls d.Mint, and gives its errors their exit codes.
func MintBootstrap(d *control.NewDomain, now time.Time) (credential string, ends time.Time, err error) {
	credential, ends, err = d.Mint(now)
	if config.ExitCode(err) == cli.ExitConfig {
		return "", ends, cli.WithExit(cli.ExitConfig, err)
	}
	return credential, ends, cli.WithExit(cli.ExitUsage, err)
}

// mintBootstrap makes the credential of d. This also checks the seats, and the clock that certificates need.
func (s *clusterSetup) mintBootstrap(d *control.NewDomain, now time.Time) (text string, ends time.Time, err error) {
	if d.Secrets, err = auth.NewClusterSecrets([]byte(s.secrets["cluster-secret"][0])); err != nil {
		return "", ends, cli.WithExit(cli.ExitConfig, fmt.Errorf("TICKETING_CLUSTER_SECRET: %w", err))
	}
	return MintBootstrap(d, now)
}

// tellOrigins says what new folders have taken from the environment, and warns of what they have not.
func (s *clusterSetup) tellOrigins(w io.Writer, env auth.Environment, afterLoss bool, now time.Time) {
	if len(s.reused) > 0 {
		fmt.Fprintf(w, "taken from the environment: %s\n", strings.Join(s.reused, ", "))
	}
	s.tellSecurity(w, env, afterLoss)
	certificates.WarnIfShortened(w, now, certificates.Lifetime, s.serverCA, s.nodeCA)
}

// whereTheRestGoes says what to do with the folders of the clients and of the operator.
func whereTheRestGoes(dir string) string {
	return fmt.Sprintf("%s: copy its files to %s on the machines of clients\n%s: keep it, and load %s for commands\n",
		filepath.Join(dir, "client"), config.Folder, filepath.Join(dir, "operator"), operatorVariables)
}
