package folder

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/cmd/ticketing/internal/certificates"
	"ticketing.internal/server/config"
)

// adminReach says from where the admin port of a node can be reached.
type adminReach int

const (
	adminOnNetwork adminReach = iota
	adminOnLoopback
	adminOff
)

// matchSecurity makes the folders of these seats as strict as the cluster that env describes, or refuses. env has the
// operator's variables or those of a node. The secrets and sharedSettings are already in s. This handles the settings
// that cannot simply be copied, because they name a file or an address of one machine.
func (s *clusterSetup) matchSecurity(env auth.Environment, seats []nodes.Node) error {
	return cmp.Or(s.checkTLSIsKept(env), s.keepClientCertificates(env), s.keepListeners(env, seats))
}

// keepSecurity is matchSecurity for a command that also works without --out.
func (s *clusterSetup) keepSecurity(env auth.Environment, seats []nodes.Node) error {
	if err := s.matchSecurity(env, seats); err != nil {
		return cli.WithExit(cli.ExitConfig, fmt.Errorf("%w. Or leave out --out: the command then prints only a "+
			"credential, and you keep the nodes' own settings", err))
	}
	return nil
}

// firstSet returns the first of these variables that has a value, or "".
func firstSet(env auth.Environment, names ...string) string {
	for _, name := range names {
		if auth.CleanValue(env[name]) != "" {
			return name
		}
	}
	return ""
}

// signOfClientTLS returns a variable which shows that the client and admin ports use TLS, or "".
func signOfClientTLS(env auth.Environment) string {
	if insecure, _ := auth.ParseBool(auth.CleanValue(env["TICKETING_TLS_INSECURE"])); insecure {
		return "TICKETING_TLS_INSECURE"
	}
	name := firstSet(env, "TICKETING_TLS_CA", "TICKETING_TLS_CERT", "TICKETING_TLS_KEY",
		"TICKETING_TLS_CLIENT_CA", "TICKETING_TLS_CLIENT_CERT", "TICKETING_TLS_CLIENT_KEY")
	if name == "" && strings.Contains(strings.ToLower(env["TICKETING_ADMIN_ADDRS"]), "https://") {
		return "TICKETING_ADMIN_ADDRS"
	}
	return name
}

// signOfClientCertificates returns a variable which shows that clients need a certificate, or "".
func signOfClientCertificates(env auth.Environment) string {
	return firstSet(env, "TICKETING_TLS_CLIENT_CA", "TICKETING_TLS_CLIENT_CERT", "TICKETING_TLS_CLIENT_KEY")
}

// checkTLSIsKept returns an error if a port that has TLS in env would be plaintext.
func (s *clusterSetup) checkTLSIsKept(env auth.Environment) error {
	const problem = "%s shows that the cluster uses TLS on the %s, but the new files would not. " +
		"Set %s to the CA to issue from; `cluster init --out` also needs the flag --tls. " +
		"If the nodes have no TLS there, unset %[1]s for this command"
	if name := signOfClientTLS(env); name != "" && s.serverCA == nil {
		return fmt.Errorf(problem, name, "client and admin ports", "TICKETING_TLS_CA")
	}
	name := firstSet(env, "TICKETING_PEER_TLS_CA", "TICKETING_PEER_TLS_CERT", "TICKETING_PEER_TLS_KEY")
	if name != "" && s.nodeCA == nil {
		return fmt.Errorf(problem, name, "peer port", "TICKETING_PEER_TLS_CA")
	}
	return nil
}

// keepClientCertificates requires client certificates if env does. The folders accept them from serverCA only, so it
// refuses if env accepts them from other CAs: that would let in other clients than before.
func (s *clusterSetup) keepClientCertificates(env auth.Environment) error {
	if s.serverCA == nil || signOfClientCertificates(env) == "" {
		return nil
	}
	s.clientCertificates = true
	name := firstSet(env, "TICKETING_TLS_CLIENT_CA", "TICKETING_TLS_CLIENT_CERT")
	isNewCA := slices.Contains(s.made, "TICKETING_TLS_CA")
	if name == "" || name == "TICKETING_TLS_CLIENT_CERT" && isNewCA {
		return nil // The operator asks for a new CA, so all clients get new certificates.
	}
	text, err := auth.ReadPEMFile(auth.CleanPath(env[name]))
	if err != nil {
		return fmt.Errorf("%s: %w. Copy that file to this machine", name, err)
	}
	list, err := certificates.Parse(text)
	if err != nil {
		return fmt.Errorf("%s: %w. Correct that file", name, err)
	}
	same := certificates.IssuerOf(list[0], s.serverCA.Trusted) != nil
	if name == "TICKETING_TLS_CLIENT_CA" {
		same = containsAll(list, s.serverCA.Trusted) && containsAll(s.serverCA.Trusted, list)
	}
	if same {
		return nil
	}
	advice := "set TICKETING_TLS_CLIENT_CA to the same file as TICKETING_TLS_CA for this command"
	if isNewCA {
		advice = "unset the variable, and add the flag --client-certificates"
	}
	return fmt.Errorf("%s shows that client certificates come from another CA than TICKETING_TLS_CA, but the "+
		"new files would accept those of TICKETING_TLS_CA only. If you want that, %s", name, advice)
}

// containsAll reports whether list has each of the wanted certificates.
func containsAll(list, wanted []*x509.Certificate) bool {
	for _, c := range wanted {
		if !slices.ContainsFunc(list, c.Equal) {
			return false
		}
	}
	return true
}

// keepListeners keeps an admin port that is off or on loopback. It refuses a port that env binds to another interface
// than the peer port, because the folders put all ports of a seat on one address.
func (s *clusterSetup) keepListeners(env auth.Environment, seats []nodes.Node) error {
	peerHost, _, err := net.SplitHostPort(auth.CleanValue(env["TICKETING_PEER_LISTEN"]))
	isNode := err == nil
	for _, name := range []string{"TICKETING_ADMIN_LISTEN", "TICKETING_LISTEN"} {
		value, isAdmin := auth.CleanValue(env[name]), name == "TICKETING_ADMIN_LISTEN"
		host, _, _ := net.SplitHostPort(value)
		if value == "" && isNode {
			host = "127.0.0.1" // Both ports listen there by default.
		}
		address, _ := netip.ParseAddr(host)
		on, notBool := auth.ParseBool(value)
		switch {
		case isAdmin && value != "" && notBool == nil && !on:
			s.admin = adminOff
		case host == "" || address.IsUnspecified():
		case isAdmin && config.IsLoopback(host):
			s.admin = adminOnLoopback
		case host == peerHost || config.IsLoopback(host) && config.IsLoopback(seats[0].Host):
		case !slices.ContainsFunc(seats, func(at nodes.Node) bool { return at.Host == host }):
			return fmt.Errorf("%s keeps its port on %s, but the new files would open it on each seat's peer address. "+
				"If you want that, set %[1]s=0.0.0.0:0 for this command", name, host)
		}
	}
	if !slices.ContainsFunc(seats, func(at nodes.Node) bool { return !config.IsLoopback(at.Host) }) &&
		s.admin == adminOnLoopback {
		s.admin = adminOnNetwork // The seats' own addresses are on loopback.
	}
	return nil
}

// adminListenAddress returns the TICKETING_ADMIN_LISTEN of a seat.
func (s *clusterSetup) adminListenAddress(at nodes.Node) string {
	if s.admin == adminOff {
		return "off"
	}
	return nodes.ListenAddress(s.localAdmin(at))
}

// localAdmin returns the address at which a seat's own machine reaches its admin port.
func (s *clusterSetup) localAdmin(at nodes.Node) string {
	if s.admin != adminOnLoopback {
		return at.Admin
	}
	return nodes.OnLoopback(at.Admin)
}

// tellSecurity prints what an operator could otherwise miss about the folders that `cluster init` has written. After
// a loss that is a summary, because the environment may lack settings that the lost nodes had.
func (s *clusterSetup) tellSecurity(w io.Writer, env auth.Environment, afterLoss bool) {
	if !afterLoss {
		if err := s.checkTLSIsKept(env); err != nil {
			fmt.Fprintf(w, "warning: %v\n", err)
		} else if name := signOfClientCertificates(env); name != "" && !s.clientCertificates {
			fmt.Fprintf(w, "warning: %s is set, but the new cluster does not require client certificates. "+
				"The flag for that is --client-certificates\n", name)
		}
		return
	}
	if len(s.made) > 0 {
		fmt.Fprintf(w, "not in the environment, and so made anew: %s\n", strings.Join(s.made, ", "))
	}
	yesNo := map[bool]string{true: "yes", false: "no"}
	reach := map[adminReach]string{
		adminOnNetwork: "on each seat's address", adminOnLoopback: "on loopback", adminOff: "off",
	}
	fmt.Fprintf(w, "Check that the lost cluster was no stricter. TLS: %s; client certificates required: %s; "+
		"TICKETING_TLS_BINDING: %s; TICKETING_LEGACY: %s; admin port: %s\n",
		yesNo[s.serverCA != nil], yesNo[s.clientCertificates], cmp.Or(s.settings["TICKETING_TLS_BINDING"], "any"),
		cmp.Or(s.settings["TICKETING_LEGACY"], "on"), reach[s.admin])
}
