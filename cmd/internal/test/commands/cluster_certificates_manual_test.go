//go:build linux && clusters

package commands

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/tlsconf"
)

// machines is a cluster with client certificates whose nodes read copies of their files, as under the systemd unit.
// deploy/package/test-cluster runs the same pages with the real systemd, but takes minutes.
type machines struct {
	t        *testing.T
	home     string // has cluster/, client/ and a folder for each machine, with etc/ and run/ in it
	operator []string
	clients  []string
	seats    [3][]string
	nodes    [3]*rig.Running
}

func startMachines(t *testing.T, environ ...string) *machines {
	m := &machines{t: t, home: t.TempDir()}
	args := initArguments(m.path("cluster"), freePeerAddr(t), freePeerAddr(t), freePeerAddr(t))
	environ = append(environ, "TICKETING_ALLOW_VOLATILE_STATE_DIR=yes", rig.ElectionTimeout)
	rig.Run(t, environ, append(args, "--tls", "--client-certificates")...).Expect(t, 0)
	for i := range m.nodes {
		m.copyFiles(fmt.Sprint("cluster/seat-", i+1), fmt.Sprint(i+1, "/etc"))
		m.restart(i + 1)
	}
	m.copyFiles("cluster/client", "client")
	m.operator, m.clients = operatorOf(t, m.path("cluster")), variablesOf(t, m.path("client/"+clientVariables))
	m.awaitReady()
	return m
}

func (m *machines) awaitReady() {
	rig.Eventually(m.t, "all nodes to be ready", func() bool { return rig.Run(m.t, m.operator, "status").Code == 0 })
}

func (m *machines) path(name string) string { return filepath.Join(m.home, name) }

func (m *machines) copyFiles(from, to string) {
	succeeds(m.t, os.RemoveAll(m.path(to)))
	succeeds(m.t, os.CopyFS(m.path(to), os.DirFS(m.path(from))))
}

func (m *machines) restart(seat int) {
	if old := m.nodes[seat-1]; old != nil {
		old.Signal(syscall.SIGTERM)
		old.Await().Expect(m.t, 0)
	}
	m.copyFiles(fmt.Sprint(seat, "/etc"), fmt.Sprint(seat, "/run"))
	if m.seats[seat-1] == nil {
		m.seats[seat-1] = variablesOf(m.t, m.path(fmt.Sprint(seat, "/run/", seatVariables)))
	}
	m.nodes[seat-1] = rig.Start(m.t, m.seats[seat-1], "server")
}

// standIns replace ssh, scp and systemctl. systemctl asks the test to do its work, and waits for the answer.
const standIns = `
scp() { local to=${!#}; to=${to%%:*}; cp "${@:1:$#-1}" ~/${to##*.}/etc/; }
systemctl() { echo "@ $1 $seat"; read -r; }
ssh() (
  seat=${1##*.} command=${*:2}
  command=${command//\/etc\/ticketing/~/$seat/etc}
  eval "${command//\/run\/credentials\/ticketing.service/~/$seat/run}"
)
trap 'echo @ end 0' EXIT
`

// follow runs commands of the manual on the operator's machine.
func (m *machines) follow(commands string) {
	m.t.Helper()
	cmd := shell(m.t, append(m.operator, "HOME="+m.home), standIns+commands)
	answers, err := cmd.StdinPipe()
	succeeds(m.t, err)
	for running := rig.StartCommand(m.t, cmd); ; {
		var action string
		var seat int
		fmt.Sscanf(running.Line(), "@ %s %d", &action, &seat)
		switch action {
		case "end":
			running.Await().Expect(m.t, 0)
			return
		case "restart":
			m.restart(seat)
			fmt.Fprintln(answers)
		}
	}
}

// expectHeld checks that a client can connect and take a lock, and that the key "held" is still held.
func (m *machines) expectHeld() {
	m.t.Helper()
	rig.Run(m.t, m.clients, "lock", "--wait", "30s", "free", "--", "true").Expect(m.t, 0)
	rig.Eventually(m.t, "the key to be held", func() bool {
		return strings.Contains(rig.Run(m.t, m.operator, "keys").Stdout, `"held"`)
	})
}

// portsWithEndingCA returns the ports of the first node whose metrics show a CA with less than 14 days left.
func (m *machines) portsWithEndingCA() (ports []string) {
	env := map[string]string{}
	for _, variable := range m.operator {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	options, _ := tlsconf.ClientOptionsFromEnv(env)
	trust, err := tlsconf.NewClient(options)
	succeeds(m.t, err)
	request, err := http.NewRequest("GET", strings.Split(env["TICKETING_ADMIN_ADDRS"], ",")[0]+"/metrics", nil)
	succeeds(m.t, err)
	request.SetBasicAuth("test", strings.TrimSpace(loadSetting(m.t, env["TICKETING_ADMIN_TOKEN_FILE"])))
	answer, err := (&http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}).RoundTrip(request)
	succeeds(m.t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	succeeds(m.t, err)
	sample := regexp.MustCompile(`ticketing_tls_ca_expiry_seconds\{port="(\w+)".*\} (\S+)`)
	for _, match := range sample.FindAllStringSubmatch(string(text), -1) {
		if left, _ := strconv.ParseFloat(match[2], 64); left < (14 * day).Seconds() {
			ports = append(ports, match[1])
		}
	}
	slices.Sort(ports)
	return ports
}

func TestTheManualChangesTheCAsWithoutAnOutage(t *testing.T) {
	if os.Getenv("LONG") == "" {
		t.Skip("restarts each node three times: LONG=1 runs it")
	}
	t.Parallel()
	_, ending := companyCAs(t, 10*day)
	m := startMachines(t, ending...)
	if ports := m.portsWithEndingCA(); !slices.Equal(ports, []string{"client", "peer"}) {
		t.Errorf("before the change, the metrics show an ending CA for %q", ports)
	}
	m.copyFiles("client", "old-client")
	rig.Run(t, m.clients, "acquire", "--wait", "1m", "--lease", "250s", "held").Expect(t, 0)
	renewal := manualBlocks(t, "cluster.md", "Renew the certificates")[0]
	functions, _, _ := strings.Cut(renewal, "ticketing cluster renew")
	for _, step := range manualBlocks(t, "cluster.md", "Change the CAs") {
		m.follow(functions + step)
		m.expectHeld() // with the client's files of the step before
		m.copyFiles("cluster/client", "client")
		m.expectHeld()
	}
	if ports := m.portsWithEndingCA(); len(ports) > 0 {
		t.Errorf("after the change, the metrics show an ending CA for %q", ports)
	}
	old := append(variablesOf(t, m.path("old-client/"+clientVariables)), "TICKETING_TLS_CA="+m.path("client/ca.crt"))
	rig.Run(t, old, "acquire", "key").Said(t, "with a certificate from the old CA", exitAuth)
}

// expire gives the running nodes certificates that have expired. Their connections stay open, as when time passes.
func (m *machines) expire() {
	for i, node := range m.nodes {
		for name, caName := range map[string]string{"node": "node-ca", "server": "ca"} {
			caPath, path := m.path("cluster/operator/"+caName), m.path(fmt.Sprint(i+1, "/run/", name))
			ca, err := tlsconf.LoadAuthority(tlsconf.KeyPair{
				Cert: []byte(loadSetting(m.t, caPath+".crt")), Key: []byte(loadSetting(m.t, caPath+".key")),
			})
			succeeds(m.t, err)
			block, _ := pem.Decode([]byte(loadSetting(m.t, path+".crt")))
			old, err := x509.ParseCertificate(block.Bytes)
			succeeds(m.t, err)
			pair, err := ca.Issue(tlsconf.Subject{
				Name: name, Hosts: []string{old.IPAddresses[0].String()}, Usage: tlsconf.ForNode,
				NotBefore: time.Now().Add(-day), NotAfter: time.Now().Add(-time.Minute),
			})
			succeeds(m.t, err)
			writePair(m.t, path, pair)
		}
		node.Signal(syscall.SIGHUP)
		rig.Eventually(m.t, "the reload", func() bool { return strings.Contains(node.Log.String(), "reloaded cert") })
	}
	rig.Run(m.t, m.operator, "cluster", "can-stop", "--ask").Said(m.t, "after the expiry", exitAuth, "expired")
}

func TestTheRunbookRecoversFromExpiredCertificates(t *testing.T) {
	t.Parallel()
	steps := manualBlocks(t, "runbook.md", "The certificates have expired")[0]
	for name, c := range map[string]struct {
		restarted int // nodes that somebody has restarted after the expiry
		first     string
	}{
		"with the same CAs":   {},
		"with new CAs":        {first: "ticketing cluster renew --new-ca ~/cluster\n"},
		"one node restarted":  {restarted: 1},
		"two nodes restarted": {restarted: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMachines(t)
			rig.Run(t, m.clients, "acquire", "--wait", "1m", "--lease", "250s", "held").Expect(t, 0)
			m.expire()
			for i := range c.restarted {
				m.nodes[i].Kill()
				m.nodes[i] = rig.Start(t, m.seats[i], "server")
				rig.Eventually(t, "the node to start", func() bool {
					return strings.Contains(m.nodes[i].Log.String(), "expired at")
				})
			}
			if c.restarted == 2 {
				withoutTheWait, _, _ := strings.Cut(steps, "timeout ")
				m.follow(withoutTheWait)
				rig.Eventually(t, "refounding", func() bool {
					return rig.Run(t, m.operator, "cluster", "refound", "--ask").Code == 0
				})
				return
			}
			m.follow(c.first + steps)
			m.copyFiles("cluster/client", "client")
			m.expectHeld()
			m.awaitReady()
		})
	}
}
