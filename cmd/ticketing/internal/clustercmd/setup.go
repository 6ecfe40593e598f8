package clustercmd

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
)

// clusterSetup is what all machines of a cluster share. folders.go writes it out.
type clusterSetup struct {
	secrets  map[string][]string // by the name of the file
	settings map[string]string   // variables that are the same on every seat
	peers    []string            // peer addresses
	hosts    string              // the value of TICKETING_NODES; empty if each seat gets a folder of its own

	nodeCA, serverCA   *authority // of the peer port, and of the other ports; nil on plaintext
	clientCertificates bool       // clients must show one from serverCA
	admin              adminReach

	reused []string // variables whose values were taken from the environment
	made   []string // variables of secrets and CAs that the environment lacked
}

// secretFile is a secret of a cluster: its variable, and its file in a folder.
type secretFile struct{ variable, file string }

func secretFiles() []secretFile {
	return []secretFile{
		{"TICKETING_TOKEN", "token"},
		{"TICKETING_ADMIN_TOKEN", "admin-token"},
		{"TICKETING_CLUSTER_SECRET", "cluster-secret"},
	}
}

// sharedSettings are the variables that go from the command's environment to every seat.
func sharedSettings() []string {
	return strings.Fields(`TICKETING_AFTER_LOSS TICKETING_REJOIN TICKETING_HEARTBEAT TICKETING_ELECTION_TIMEOUT
		TICKETING_STOP_PATIENCE TICKETING_LOG_MEMORY TICKETING_IDLE_TIMEOUT TICKETING_DRAIN_TIMEOUT
		TICKETING_LEGACY TICKETING_COMPAT_LISTEN TICKETING_COMPAT_FINGERPRINT TICKETING_TLS_BINDING
		TICKETING_MAX_CONNECTIONS TICKETING_MAX_KEYS TICKETING_MAX_WAITERS TICKETING_MAX_WAITERS_PER_KEY
		TICKETING_MAX_IN_FLIGHT TICKETING_MAX_BUFFERED TICKETING_LOG_LEVEL TICKETING_LOG_FORMAT
		TICKETING_ALLOW_VOLATILE_STATE_DIR`)
}

// readSetup returns the secrets and settings that env has.
func readSetup(env auth.Environment, warnings io.Writer) (*clusterSetup, error) {
	s := &clusterSetup{secrets: map[string][]string{}, settings: map[string]string{}}
	for _, name := range sharedSettings() {
		if value := auth.CleanValue(env[name]); value != "" {
			s.settings[name], s.reused = value, append(s.reused, name)
		}
	}
	if err := s.readWhenEmpty(env); err != nil {
		return nil, err
	}
	const compat = "TICKETING_COMPAT_LISTEN"
	if host, _, _ := net.SplitHostPort(s.settings[compat]); host != "" && host != "0.0.0.0" && host != "::" {
		return nil, cli.WithExit(cli.ExitConfig,
			fmt.Errorf("%s goes to every seat: give it as :PORT, without a host", compat))
	}
	for _, secret := range secretFiles() {
		list, _, err := env.Secrets(secret.variable, auth.ReadSecretFile)
		if text := auth.Trim(env[secret.variable]); secret.file == "admin-token" && err == nil && text != "" {
			list = []string{text} // there is one, and a comma is a part of it
		}
		if err != nil {
			return nil, cli.WithExit(cli.ExitConfig, err)
		}
		warnOfSuspects(warnings, secret.variable, list)
		if len(list) > 0 {
			s.secrets[secret.file], s.reused = list, append(s.reused, secret.variable)
		}
	}
	return s, nil
}

// newSetup returns the setup of a new cluster. What env lacks is made.
func newSetup(env auth.Environment, withTLS bool, now time.Time, warnings io.Writer) (*clusterSetup, error) {
	s, err := readSetup(env, warnings)
	if err != nil {
		return nil, err
	}
	for _, secret := range secretFiles() {
		if s.secrets[secret.file] == nil {
			s.secrets[secret.file] = []string{newSecret()}
			s.made = append(s.made, secret.variable)
		}
	}
	if s.settings["TICKETING_COMPAT_FINGERPRINT"] == "" {
		var fingerprint [32]byte
		rand.Read(fingerprint[:]) // never fails
		s.settings["TICKETING_COMPAT_FINGERPRINT"] = hex.EncodeToString(fingerprint[:])
	}
	if !withTLS {
		return s, nil
	}
	err = s.loadAuthorities(env)
	if err == nil && s.nodeCA == nil {
		s.nodeCA, err = newAuthority(nodeCAName, now)
		s.made = append(s.made, "TICKETING_PEER_TLS_CA")
	}
	if err == nil && s.serverCA == nil {
		s.serverCA, err = newAuthority(serverCAName, now)
		s.made = append(s.made, "TICKETING_TLS_CA")
	}
	return s, err
}

// existingSetup returns the setup of the cluster whose operator has env.
func existingSetup(env auth.Environment, warnings io.Writer) (*clusterSetup, error) {
	s, err := readSetup(env, warnings)
	if err != nil {
		return nil, err
	}
	for _, secret := range secretFiles() {
		if s.secrets[secret.file] == nil {
			return nil, cli.WithExit(cli.ExitConfig,
				fmt.Errorf("%s is not set, and the new machine needs the cluster's: "+
					"load the variables of operator/operator.env, or set %[1]s_FILE", secret.variable))
		}
	}
	return s, s.loadAuthorities(env)
}

// loadAuthorities loads the CAs that env names.
func (s *clusterSetup) loadAuthorities(env auth.Environment) (err error) {
	fields := map[string]**authority{"TICKETING_PEER_TLS_CA": &s.nodeCA, "TICKETING_TLS_CA": &s.serverCA}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if path := auth.CleanPath(env[name]); path != "" {
			if *fields[name], err = loadAuthority(path); err != nil {
				return cli.WithExit(cli.ExitConfig, fmt.Errorf("%s names the CA to issue from: %w", name, err))
			}
			s.reused = append(s.reused, name)
		}
	}
	return nil
}
