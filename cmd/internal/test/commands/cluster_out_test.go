//go:build linux

package commands

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/servertest/freeport"
)

// These constants describe what ticketing cluster init --out writes.
const (
	seatVariables     = "ticketing.env"
	clientVariables   = "client.env"
	operatorVariables = "operator.env"
	portDistance      = 100 // The client port, the peer port and the admin port of a node are this far apart.
)

// freePeerAddr returns a peer address whose client and admin ports are free too.
func freePeerAddr(t *testing.T) string {
	host, _, _ := net.SplitHostPort(rig.FreeAddr(t))
	port, err := freeport.Port(host, 0, portDistance, 2*portDistance)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s:%d", host, port+portDistance)
}

func initArguments(dir string, peers ...string) []string {
	args := []string{"cluster", "init", "--out", dir}
	for i, peer := range peers {
		args = append(args, "--seat", fmt.Sprintf("%d=%s", i+1, peer))
	}
	return args
}

// variablesOf returns the variables of a file as docker --env-file reads them, for a folder that was not copied.
func variablesOf(t *testing.T, file string) (environ []string) {
	moved := strings.NewReplacer("/etc/ticketing", filepath.Dir(file), "/var/lib/ticketing", t.TempDir())
	for line := range strings.Lines(moved.Replace(loadSetting(t, file))) {
		if strings.HasPrefix(line, "TICKETING_") {
			environ = append(environ, strings.TrimSuffix(line, "\n"))
		}
	}
	return environ
}

// filesBelow returns the mode and content of everything in dir.
func filesBelow(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil {
			content, _ := os.ReadFile(filepath.Join(dir, name))
			files[name] = fmt.Sprintf("%o %s", info.Mode().Perm(), content)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestAClusterFromItsFolders(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "my cluster")
	args := initArguments(dir, freePeerAddr(t), freePeerAddr(t), freePeerAddr(t))
	args = append(args, "--tls", "--client-certificates")
	environ := []string{"TICKETING_ALLOW_VOLATILE_STATE_DIR=yes", "TICKETING_MAX_KEYS=77", rig.ElectionTimeout}
	rig.Run(t, environ, args...).Expect(t, 0)
	var nodes []*rig.Running
	var seats [][]string
	for _, seat := range []string{"seat-1", "seat-2", "seat-3"} {
		seats = append(seats, variablesOf(t, filepath.Join(dir, seat, seatVariables)))
		nodes = append(nodes, rig.Start(t, seats[len(seats)-1], "server"))
	}
	clients := variablesOf(t, filepath.Join(dir, "client", clientVariables))
	operator := variablesOf(t, filepath.Join(dir, "operator", operatorVariables))
	allReady := func() bool { return rig.Run(t, operator, "status").Code == 0 }
	rig.Run(t, clients, "acquire", "--wait", "1m", "held").Expect(t, 0)
	rig.Eventually(t, "all nodes to be ready", allReady)
	var reports []struct{ Admin string }
	if shown := rig.Run(t, operator, "status", "--json"); json.Unmarshal([]byte(shown.Stdout), &reports) != nil ||
		len(reports) != 3 || shown.Stderr != "" {
		t.Errorf("status: %+v", shown)
	}
	rig.Run(t, append(clients, "TICKETING_TLS_CLIENT_CERT=", "TICKETING_TLS_CLIENT_KEY="), "acquire", "key").
		Said(t, "without a certificate", exitAuth)

	// A node comes back with renewed certificates, and with the used credential still in its variables.
	before := filesBelow(t, dir)
	rig.Run(t, nil, "cluster", "renew", dir).Expect(t, 0)
	for name, now := range filesBelow(t, dir) {
		leaf := regexp.MustCompile(`/(node|server|client)\.(crt|key)$`).MatchString(name)
		if (now != before[name]) != leaf || !strings.HasPrefix(before[name], now[:4]) {
			t.Errorf("%s after the renewal: changed is %v, and the mode %s", name, now != before[name], now[:3])
		}
	}
	nodes[0].Signal(syscall.SIGTERM)
	nodes[0].Await().Expect(t, 0)
	rig.Start(t, seats[0], "server")
	rig.Eventually(t, "the node to be back", allReady)

	replacement := filepath.Join(dir, "seat-2-new")
	replace := []string{"cluster", "replace", "--seat", "2", "--peer-addr", freePeerAddr(t), "--out"}
	rig.Run(t, operator, append(replace, filepath.Join(dir, "seat-2"))...).Said(t, "a used folder", exitUsage, "exists")
	rig.Eventually(t, "the replacement to be prepared", func() bool {
		return rig.Run(t, operator, append(replace, replacement)...).Code == 0
	})
	newcomer := variablesOf(t, filepath.Join(replacement, seatVariables))
	for _, shared := range seats[1] {
		if isShared := strings.Contains(shared, "FINGERPRINT") || strings.Contains(shared, "MAX_KEYS"); isShared &&
			!strings.Contains(strings.Join(newcomer, " "), shared) {
			t.Errorf("the new machine lacks %s", shared)
		}
	}
	rig.Start(t, newcomer, "server")
	nodes[1].Await().Expect(t, exitConfig)
	rig.Eventually(t, "the new node to know the lock", func() bool {
		return strings.Contains(rig.Run(t, newcomer, "keys").Stdout, `"held"`)
	})
}

func TestFoldersKeepTheirSecrets(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "cluster")
	args := append(initArguments(dir, "a.test:5325", "192.0.2.2:5325", "[2001:db8::3]:5325"), "--tls")
	said := rig.Run(t, nil, args...).Expect(t, 0)
	files := filesBelow(t, dir)
	for name, file := range files {
		secret := strings.TrimSpace(file[4:])
		if public := name == "client/client.env" || name == "client/ca.crt"; !public && file[1:3] != "00" {
			t.Errorf("%s has the mode %s", name, file[:3])
		}
		if folder, base := filepath.Split(name); strings.HasSuffix(base, "ca.key") && folder != "operator/" ||
			folder == "client/" && !strings.Contains("client.env ca.crt token", base) {
			t.Errorf("there is %s", name)
		}
		if secret != "" && strings.Contains(said.Stdout+said.Stderr, secret) {
			t.Errorf("%s was printed", name)
		}
	}
	for name, want := range map[string]string{
		"seat-1/ticketing.env": "TICKETING_LISTEN=:5225\nTICKETING_ADVERTISE=a.test:5225\n",
		"seat-2/ticketing.env": "TICKETING_ADMIN_LISTEN=192.0.2.2:5425\n",
		"client/client.env":    "TICKETING_ADDRS=a.test:5225,192.0.2.2:5225,[2001:db8::3]:5225\n",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q", name, want)
		}
	}

	// A file in the last folder is in the way: what was written before it is taken back.
	for _, folder := range []string{"seat-1", "seat-2", "seat-3", "client"} {
		os.RemoveAll(filepath.Join(dir, folder))
	}
	left := filesBelow(t, dir)
	rig.Run(t, nil, args...).Said(t, "again", exitUsage, "nothing is overwritten")
	if !maps.Equal(left, filesBelow(t, dir)) {
		t.Error("a refused run has changed the folder")
	}

	// After a loss the clients keep their files.
	next := filepath.Join(t.TempDir(), "next")
	args[3] = next
	rig.Run(t, variablesOf(t, filepath.Join(dir, "operator", operatorVariables)), append(args, "--after-loss")...).
		Said(t, "with the operator's variables", 0, "taken from the environment")
	for name, file := range filesBelow(t, filepath.Join(next, "client")) {
		if file != files[filepath.Join("client", name)] {
			t.Errorf("client/%s has changed", name)
		}
	}
}

func TestFoldersThatAreRefused(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "cluster")
	good := initArguments(dir, "a:5325", "b:5325", "c:5325")
	for _, c := range []struct {
		variable string
		args     []string
		code     int
		says     string
	}{
		{"A=", initArguments(dir, "a:5325", "b:5325"), exitUsage, "3 or 5"},
		{"A=", initArguments(dir, "a:5325", "a:5425", "c:5325"), exitUsage, "two seats would listen on a:5325"},
		{"A=", initArguments(dir, "a:80", "b:80", "c:80"), exitUsage, "use another peer port"},
		{"A=", initArguments("", "a:5325", "b:5325", "c:5325"), exitUsage, "--out"},
		{"A=", []string{"cluster", "init", "--tls", "--seat", "1=a:5325"}, exitUsage, "goes with --out"},
		{"A=", []string{"cluster", "renew", dir}, exitConfig, "`ticketing cluster init` wrote, with TLS"},
		{"TICKETING_TOKEN=short", good, exitConfig, "too short"},
		{"TICKETING_COMPAT_LISTEN=a:5525", good, exitConfig, "without a host"},
		{"TICKETING_MAX_KEYS=many", good, exitConfig, "TICKETING_MAX_KEYS"},
	} {
		rig.Run(t, []string{c.variable}, c.args...).Said(t, c.says, c.code, c.says)
		if _, err := os.Stat(dir); err == nil {
			t.Fatalf("%s: the folder is there", c.says)
		}
	}
}

// No node runs here, so a command that gets past its own checks finds nobody to ask.
func TestAReplacementThatWouldBeLessStrictIsRefused(t *testing.T) {
	t.Parallel()
	peers := []string{freePeerAddr(t), freePeerAddr(t), freePeerAddr(t)}
	plain, secure := t.TempDir(), t.TempDir()
	rig.Run(t, nil, initArguments(plain, peers...)...).Expect(t, 0)
	rig.Run(t, nil, append(initArguments(secure, peers...), "--tls")...).Expect(t, 0)
	other, _ := initFolder(t, nil, "--tls", "--client-certificates")
	ownCA := filepath.Join(secure, "operator", "ca.crt")
	for _, c := range []struct {
		cluster, variable string
		advice, cure      string // cure is the variable that follows the advice.
	}{
		{plain, "TICKETING_TLS_INSECURE=yes", "Set TICKETING_TLS_CA", "TICKETING_TLS_CA=" + ownCA},
		{plain, "TICKETING_ADMIN_ADDRS=https://proxy.test", "unset TICKETING_ADMIN_ADDRS", "TICKETING_ADMIN_ADDRS="},
		{secure, "TICKETING_TLS_CLIENT_CA=" + filepath.Join(other, "operator", "ca.crt"),
			"set TICKETING_TLS_CLIENT_CA to", "TICKETING_TLS_CLIENT_CA=" + ownCA},
		{secure, "TICKETING_TLS_CLIENT_CERT=" + filepath.Join(other, "client", "client.crt"),
			"set TICKETING_TLS_CLIENT_CA to", "TICKETING_TLS_CLIENT_CA=" + ownCA},
		{plain, "TICKETING_LISTEN=198.51.100.1:5225", "TICKETING_LISTEN=0.0.0.0:0", "TICKETING_LISTEN=0.0.0.0:0"},
	} {
		out := filepath.Join(t.TempDir(), "seat")
		args := []string{"cluster", "replace", "--seat", "2", "--peer-addr", freePeerAddr(t), "--out", out,
			"--timeout", "100ms"}
		environ := append(operatorOf(t, c.cluster), c.variable)
		rig.Run(t, environ, args...).Said(t, c.variable, exitConfig, c.advice, "leave out --out")
		if _, err := os.Stat(out); err == nil {
			t.Errorf("%s: the folder was written", c.variable)
		}
		rig.Run(t, append(environ, c.cure), args...).Said(t, c.cure, exitUnreachable)
	}
}

// The server's user may read no file of a seat's folder, so the unit must hand over each that the server opens.
func TestTheUnitHandsOverTheFilesOfASeat(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rig.Run(t, nil, append(initArguments(dir, "a:5325", "b:5325", "c:5325"), "--tls")...).Expect(t, 0)
	unit := loadSetting(t, filepath.Join(rig.Root(t), "deploy/ticketing.service"))
	for name := range filesBelow(t, filepath.Join(dir, "seat-1")) {
		if name != "." && !strings.Contains(unit, ":/etc/ticketing/"+name+"\n") && name != seatVariables {
			t.Errorf("the unit does not load %s", name)
		}
	}
	dropIn := loadSetting(t, filepath.Join(rig.Root(t), "deploy/ticketing-node.conf"))
	if strings.Contains(unit+dropIn, "%d") {
		t.Error("systemd before 251 drops a line with the specifier d")
	}
}
