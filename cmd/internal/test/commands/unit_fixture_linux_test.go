package commands

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// serviceUser is the user nobody, which stands for the unit's dynamic user.
const serviceUser = 65534

// unitMachine does what systemd does for deploy/ticketing.service. The server runs as another user with copies of its
// files, and the reload as root without capabilities. Both have a mount namespace with an /etc of the test.
type unitMachine struct {
	t       *testing.T
	root    string
	program string
	environ []string // environ stands for ticketing.env.
	server  *rig.Running
}

func needsSetpriv(t *testing.T) {
	t.Helper()
	rig.Needs(t, "setpriv(1), and the rights to drop capabilities and to change the user",
		"setpriv --pdeathsig=keep "+asRoot+" "+asService+" true")
}

func newUnitMachine(t *testing.T, program string) *unitMachine {
	rig.Needs(t, "unshare(1) and the right to mount", "unshare --mount mount --bind /etc /etc")
	needsSetpriv(t)
	root := rig.ShortTempDir(t)
	m := &unitMachine{t: t, root: root, program: filepath.Join(root, "bin", filepath.Base(program))}
	for _, folder := range strings.Fields(". bin state etc etc/ticketing etc/systemd etc/systemd/system " + dropIns) {
		succeeds(t, os.MkdirAll(m.path(folder), 0o755))
		succeeds(t, os.Chmod(m.path(folder), 0o755))
	}
	m.giveToService("state")
	if os.Link(program, m.program) != nil {
		succeeds(t, exec.Command("cp", program, m.program).Run())
	}
	succeeds(t, os.Chmod(m.program, 0o755))
	m.write(unitFile, loadSetting(t, filepath.Join(rig.Root(t), "deploy/ticketing.service")), 0o644)
	return m
}

// Paths on a unitMachine.
const (
	unitFile     = "etc/systemd/system/ticketing.service"
	dropIns      = unitFile + ".d"
	unitCopies   = "ticketing.service"
	unitRuntime  = "ticketing"
	reloadSocket = unitRuntime + "/reload.socket"
)

func (m *unitMachine) path(name string) string { return filepath.Join(m.root, name) }

// write replaces a file by a new one of root.
func (m *unitMachine) write(name, content string, mode os.FileMode) {
	succeeds(m.t, os.RemoveAll(m.path(name)))
	succeeds(m.t, os.WriteFile(m.path(name), []byte(content), mode))
	succeeds(m.t, os.Chmod(m.path(name), mode))
}

// put writes a file in /etc/ticketing that only root may read.
func (m *unitMachine) put(name, content string) { m.write("etc/ticketing/"+name, content, 0o600) }

// putFolder copies the files of a folder to /etc/ticketing.
func (m *unitMachine) putFolder(folder string) {
	entries, err := os.ReadDir(folder)
	succeeds(m.t, err)
	for _, entry := range entries {
		m.put(entry.Name(), loadSetting(m.t, filepath.Join(folder, entry.Name())))
	}
}

func (m *unitMachine) giveToService(name string) {
	succeeds(m.t, os.Lchown(m.path(name), serviceUser, serviceUser))
}

// loadCredentials makes new copies of the files in /etc/ticketing. It keeps the runtime directory, as systemd does with
// RuntimeDirectoryPreserve.
func (m *unitMachine) loadCredentials() {
	succeeds(m.t, os.RemoveAll(m.path(unitCopies)))
	for _, folder := range []string{unitCopies, unitRuntime} {
		succeeds(m.t, os.MkdirAll(m.path(folder), 0o711))
		succeeds(m.t, os.Chmod(m.path(folder), 0o711))
		m.giveToService(folder)
	}
	for line := range strings.Lines(loadSetting(m.t, m.path(unitFile))) {
		if credential, ok := strings.CutPrefix(strings.TrimSpace(line), "LoadCredential="); ok {
			name, source, _ := strings.Cut(credential, ":")
			content, _ := os.ReadFile(m.path(source))
			m.loadCredential(name, string(content))
		}
	}
}

func (m *unitMachine) loadCredential(name, content string) {
	m.write(unitCopies+"/"+name, content, 0o400)
	m.giveToService(unitCopies + "/" + name)
}

// command prepares the program with these options of setpriv.
func (m *unitMachine) command(privileges string, environ []string, args ...string) *exec.Cmd {
	environ = slices.Concat([]string{
		"CREDENTIALS_DIRECTORY=" + m.path(unitCopies), "RUNTIME_DIRECTORY=" + m.path(unitRuntime),
		"TICKETING_TOKEN_FILE=" + m.path(unitCopies+"/token"),
		"TICKETING_ADMIN_TOKEN_FILE=" + m.path(unitCopies+"/admin-token"),
	}, m.environ, environ)
	script := `mount --bind "$0" /etc && exec setpriv --pdeathsig=keep ` + privileges + ` "$@"`
	args = slices.Concat([]string{"--mount", "sh", "-c", script, m.path("etc"), m.program},
		rig.ServerArguments(m.program), args)
	return rig.CommandOf(m.t, "unshare", environ, args...)
}

var (
	asService = fmt.Sprintf("--reuid=%d --regid=%[1]d --clear-groups", serviceUser)
	asRoot    = "--bounding-set=-all --inh-caps=-all"
)

// launch starts the server with the credentials that are there.
func (m *unitMachine) launch(environ ...string) {
	m.server = rig.StartCommand(m.t, m.command(asService, environ))
}

// start is systemctl start, or restart.
func (m *unitMachine) start(environ ...string) {
	if m.server != nil {
		m.server.Signal(syscall.SIGTERM)
		m.server.Await()
	}
	m.loadCredentials()
	m.launch(environ...)
	m.server.AwaitLog("serving")
}

func (m *unitMachine) reloadCommand(privileges string, environ ...string) *exec.Cmd {
	mainPID := fmt.Sprint("MAINPID=", m.server.Process.Pid)
	return m.command(privileges, append([]string{mainPID}, environ...), "--reload")
}

// reload is systemctl reload.
func (m *unitMachine) reload(environ ...string) rig.Outcome {
	m.t.Helper()
	return rig.RunCommand(m.t, m.reloadCommand(asRoot, environ...))
}
