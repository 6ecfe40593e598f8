//go:build linux && clusters

package commands

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/foldertest"
	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/tlsconf"
)

const day = 24 * time.Hour

// machines is a cluster with client certificates whose nodes run as under the systemd unit.
// deploy/package/test-cluster runs the same pages with the real systemd, but takes minutes.
type machines struct {
	t        *testing.T
	home     string // home contains cluster/ and client/.
	operator []string
	clients  []string
	nodes    [3]*unitMachine
}

func startMachines(t *testing.T, environ ...string) *machines {
	m := &machines{t: t, home: t.TempDir()}
	for i := range m.nodes {
		m.nodes[i] = newUnitMachine(t, rig.Binary(t))
	}
	hosts := strings.Join([]string{freePeerAddr(t), freePeerAddr(t), freePeerAddr(t)}, ",")
	rig.Run(t, environ, "cluster", "init", m.path("cluster"), "--nodes", hosts, "--client-certificates").Expect(t, 0)
	for i, node := range m.nodes {
		node.putFolder(m.path("cluster/node"))
		for line := range strings.Lines(loadSetting(t, m.path("cluster/node/"+seatVariables))) {
			if strings.HasPrefix(line, "TICKETING_") {
				node.environ = append(node.environ, strings.TrimSpace(line))
			}
		}
		node.environ = append(node.environ, fmt.Sprint("TICKETING_SEAT=", i+1), rig.ElectionTimeout,
			"TICKETING_STATE_DIR="+node.path("state"), "TICKETING_ALLOW_VOLATILE_STATE_DIR=yes")
		node.start()
	}
	m.copyFiles("cluster/client", "client")
	m.operator = foldertest.OperatorOf(t, m.path("cluster"))
	m.clients = foldertest.VariablesOf(t, m.path("client/"+clientVariables))
	m.rollOut() // Nodes that still wait for their cluster take a reload too.
	rig.Run(t, m.operator, "cluster", "bootstrap", "--no-pause", "--max-lease", "250s").Expect(t, 0)
	m.awaitReady()
	return m
}

func (m *machines) awaitReady() {
	rig.Eventually(m.t, "all nodes to be ready", func() bool { return rig.Run(m.t, m.operator, "status").Code == 0 })
}

// awaitLog waits until one of the nodes has logged text. Of the two ends of a connection, only one closes it.
func (m *machines) awaitLog(text string) {
	m.t.Helper()
	rig.Eventually(m.t, "a log that says "+text, func() bool {
		return slices.ContainsFunc(m.nodes[:], func(node *unitMachine) bool {
			return strings.Contains(node.server.Log.String(), text)
		})
	})
}

func (m *machines) path(name string) string { return filepath.Join(m.home, name) }

func (m *machines) copyFiles(from, to string) {
	succeeds(m.t, os.RemoveAll(m.path(to)))
	succeeds(m.t, exec.Command("cp", "-rL", m.path(from), m.path(to)).Run())
}

// rollOut copies the files to each node, and reloads it.
func (m *machines) rollOut() {
	m.t.Helper()
	for _, node := range m.nodes {
		node.putFolder(m.path("cluster/node"))
		node.reload().Expect(m.t, 0)
	}
}

// standIns replace deploy/roll-out by a function, which asks the test to do its work, and waits for the answer.
const standIns = `
deploy/roll-out() { echo "@ $2"; read -r; }
trap 'echo @ end' EXIT
`

// follow runs commands of the manual on the operator's machine.
func (m *machines) follow(commands string) {
	m.t.Helper()
	cmd := shell(m.t, append(m.operator, "HOME="+m.home), standIns+commands)
	answers, err := cmd.StdinPipe()
	succeeds(m.t, err)
	for running := rig.StartCommand(m.t, cmd); ; {
		switch running.Line() {
		case "@ end":
			running.Await().Expect(m.t, 0)
			return
		case "@ reload":
			m.rollOut()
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
	t.Parallel()
	_, ending := foldertest.CompanyCAs(t, time.Now().Add(10*day))
	m := startMachines(t, ending...)
	if ports := m.portsWithEndingCA(); !slices.Equal(ports, []string{"client", "peer"}) {
		t.Errorf("before the change, the metrics show an ending CA for %q", ports)
	}
	m.copyFiles("client", "old-client")
	rig.Run(t, m.clients, "acquire", "--wait", "1m", "--lease", "250s", "held").Expect(t, 0)
	for _, step := range manualBlocks(t, "secrets.md", "Change the CAs") {
		m.follow(step)
		m.expectHeld() // The client still has the files of the previous step.
		m.copyFiles("cluster/client", "client")
		m.expectHeld()
	}
	if ports := m.portsWithEndingCA(); len(ports) > 0 {
		t.Errorf("after the change, the metrics show an ending CA for %q", ports)
	}
	old := append(foldertest.VariablesOf(t, m.path("old-client/"+clientVariables)),
		"TICKETING_TLS_CA="+m.path("client/ca.crt"))
	rig.Run(t, old, "acquire", "key").Said(t, "with a certificate from the old CA", exitAuth)
	m.awaitLog("a CA that is no longer trusted")
	m.awaitReady()
	m.expectHeld()
}

// issueUntil gives a node's machine certificates that expire at end.
func (m *machines) issueUntil(node *unitMachine, end time.Time) {
	for name, caName := range map[string]string{"node": "node-ca", "server": "ca"} {
		caPath, path := m.path("cluster/operator/"+caName), node.path("etc/ticketing/"+name)
		ca, err := tlsconf.LoadAuthority(tlsconf.KeyPair{
			Cert: []byte(loadSetting(m.t, caPath+".crt")), Key: []byte(loadSetting(m.t, caPath+".key")),
		})
		succeeds(m.t, err)
		block, _ := pem.Decode([]byte(loadSetting(m.t, path+".crt")))
		old, err := x509.ParseCertificate(block.Bytes)
		succeeds(m.t, err)
		var hosts []string
		for _, ip := range old.IPAddresses {
			hosts = append(hosts, ip.String())
		}
		pair, err := ca.Issue(tlsconf.Subject{
			Name: name, Hosts: hosts, Usage: tlsconf.ForNode, NotBefore: time.Now().Add(-day), NotAfter: end,
		})
		succeeds(m.t, err)
		foldertest.WritePair(m.t, path, pair)
	}
}

// expire gives the running nodes certificates that last a few seconds, and waits until they have expired. A node
// refuses one that has expired on its way, so a slow machine gets another that lasts longer.
func (m *machines) expire() {
	var end time.Time
	lifetime := 3 * time.Second
	for _, node := range m.nodes {
		for {
			end = time.Now().Add(lifetime)
			m.issueUntil(node, end)
			o := node.reload()
			if o.Code == 0 || !strings.Contains(o.Stderr, "expired at") {
				o.Expect(m.t, 0)
				break
			}
			lifetime *= 2
		}
	}
	rig.Eventually(m.t, "the last certificate to expire", func() bool { return time.Now().After(end) })
	for _, node := range m.nodes {
		node.server.AwaitLog("node.crt expired at")
		node.server.AwaitLog("server.crt expired at")
	}
	rig.Run(m.t, m.operator, "cluster", "can-stop", "--ask").Said(m.t, "after the expiry", exitAuth, "expired")
}

func TestTheRunbookRecoversFromExpiredCertificates(t *testing.T) {
	t.Parallel()
	steps := manualBlocks(t, "runbook.md", "The certificates have expired")[0]
	for name, c := range map[string]struct {
		restarted int // Somebody has restarted this many nodes after the expiry.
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
				m.nodes[i].server.Kill()
				m.nodes[i].server = nil
				m.nodes[i].start()
			}
			if c.restarted == 2 {
				withoutTheWait, _, _ := strings.Cut(steps, "timeout ")
				m.follow(withoutTheWait)
				rig.Eventually(t, "refounding", func() bool {
					return strings.Contains(rig.Run(t, m.operator, "status", "--json").Stdout, `"refounded_at": "`)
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
