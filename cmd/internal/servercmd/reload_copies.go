//go:build unix

package servercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/server/config"
)

// Under systemd the server cannot read its files in /etc/ticketing, and the copies that systemd makes at the start
// never change. So the server reads working copies in its runtime directory, and `systemctl reload` replaces them:
//
//	reload_step.go    `server --reload` runs as root, reads files of fixed names, and sends their contents
//	reload_socket.go  the socket between the two, and what goes over it
//	reload_copies.go  the server checks all files, and then replaces all of its working copies or none
//	reload_unit.go    what the unit and its drop-ins say about these files

// reloadedFiles are the only files that the privileged step reads. The unit has a LoadCredential for each.
const reloadedFiles = "token admin-token cluster-secret node.crt node.key node-ca.crt server.crt server.key ca.crt"

// fileVariables are the variables that name a file which the server reads again while it runs.
const fileVariables = `TICKETING_TOKEN_FILE TICKETING_ADMIN_TOKEN_FILE TICKETING_CLUSTER_SECRET_FILE
	TICKETING_TLS_CERT TICKETING_TLS_KEY TICKETING_TLS_CLIENT_CA
	TICKETING_PEER_TLS_CERT TICKETING_PEER_TLS_KEY TICKETING_PEER_TLS_CA`

// service is where systemd and the operator keep the files of this service.
type service struct {
	env         auth.Environment
	folder      string   // folder has the operator's files.
	credentials string   // credentials has systemd's copies of those files. It is empty if the unit loads none.
	runtime     string   // runtime is the server's own folder. It is empty if the unit gives it none.
	unitFolders []string // unitFolders have the units and their drop-ins. The first folder takes precedence.
}

func newService(env auth.Environment) service {
	runtime, _, _ := strings.Cut(env["RUNTIME_DIRECTORY"], ":")
	return service{
		env: env, folder: config.Folder, credentials: env["CREDENTIALS_DIRECTORY"], runtime: runtime,
		unitFolders: strings.Fields(systemdUnitFolders),
	}
}

// workingCopies is the server's side of a reload.
type workingCopies struct {
	service
	// fromSystemd has the name of each working copy, and says whether it began as a copy that systemd has made.
	fromSystemd map[string]bool
	socket      *reloadSocket // socket is nil if the unit has no reload step.
	unusable    error         // unusable says why there is no socket although the unit has a reload step.
}

func (w *workingCopies) live() string { return filepath.Join(w.runtime, "reload.live") }
func (w *workingCopies) next() string { return filepath.Join(w.runtime, "reload.next") }

// open makes the working copies, and returns environ with their paths. Without a unit that can reload them, it does
// neither. restarted says that this process has executed itself again.
func (w *workingCopies) open(environ []string, restarted bool) []string {
	// A program that another service has started may inherit a runtime directory, which is then not its own.
	isService := w.credentials != "" || w.env["NOTIFY_SOCKET"] != ""
	if !canReload || w.runtime == "" || !isService {
		return environ
	}
	// The copies of a process that has restarted itself may be newer than systemd's. Any others are left over.
	_, err := os.Stat(w.live())
	keep := restarted && err == nil
	if unit, err := w.readUnit(); err == nil && !unit.reloads && !keep {
		return environ
	}
	files, changed := w.findFiles(environ, keep)
	if !keep {
		if w.unusable = writeFolder(w.live(), files); w.unusable != nil {
			w.fromSystemd = nil
			os.RemoveAll(w.live())
			return environ
		}
	}
	w.socket, w.unusable = listenForReloads(w.runtime)
	return changed
}

// remove deletes the working copies when the server ends. systemd would leave them if the unit has been replaced by
// one without a runtime directory.
func (w *workingCopies) remove() {
	if w.fromSystemd != nil {
		os.RemoveAll(w.live())
		os.Remove(filepath.Join(w.runtime, socketName))
	}
}

// findFiles returns the contents of the reloadedFiles that the variables name, and environ with the paths of their
// working copies. A variable whose file cannot be read stays as it is, so that the start says what is wrong with it.
// keep says that the working copies exist, and so decide which files have one.
func (w *workingCopies) findFiles(environ []string, keep bool) (files map[string][]byte, changed []string) {
	files, changed, w.fromSystemd = map[string][]byte{}, slices.Clone(environ), map[string]bool{}
	for i, entry := range environ {
		variable, value, _ := strings.Cut(entry, "=")
		path := filepath.Clean(auth.CleanPath(value))
		folder, name := filepath.Dir(path), filepath.Base(path)
		if !slices.Contains(strings.Fields(fileVariables), variable) ||
			!slices.Contains(strings.Fields(reloadedFiles), name) || folder != w.folder && folder != w.credentials {
			continue
		}
		content, err := readRegularFile(path)
		if errors.Is(err, fs.ErrPermission) && w.credentials != "" {
			folder = w.credentials
			content, err = readRegularFile(filepath.Join(folder, name))
		}
		if keep {
			_, err = os.Stat(filepath.Join(w.live(), name))
		}
		if err != nil || !keep && folder == w.folder && hasReadableKey(path) {
			continue
		}
		files[name], w.fromSystemd[name] = content, folder == w.credentials
		changed[i] = variable + "=" + filepath.Join(w.live(), name)
	}
	return files, changed
}

// hasReadableKey reports whether path is a certificate or a key, and the server can read that key itself. Such a pair
// gets no working copies, so the server follows it: the job that renews it may know nothing of a reload.
func hasReadableKey(path string) bool {
	_, err := readRegularFile(strings.TrimSuffix(path, filepath.Ext(path)) + ".key")
	return err == nil
}

// writeFolder replaces folder by one with these files, which only the server may enter.
func writeFolder(folder string, files map[string][]byte) error {
	if err := os.RemoveAll(folder); err != nil {
		return err
	}
	if err := os.Mkdir(folder, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(folder, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// withOriginalPaths returns err with the paths that the operator knows in place of those of the working copies.
func (w *workingCopies) withOriginalPaths(err error) error {
	if err == nil || len(w.fromSystemd) == 0 {
		return err
	}
	return errors.New(strings.NewReplacer(w.live(), w.folder, w.next(), w.folder).Replace(err.Error()))
}

// answer takes all files of the call or none, and tells the caller and the log. reload has the server read them, and
// refused reports a failure.
func (w *workingCopies) answer(
	call reloadCall, cfg *config.Config, reload func() error, refused func(why string), log *slog.Logger,
) {
	var answer reloadAnswer
	warnings, err := w.replace(call.request, cfg)
	if err != nil {
		answer.Error = "nothing was reloaded, and all old files stay in use: " + w.withOriginalPaths(err).Error()
	} else if err = errors.Join(cfg.ReloadSecrets(), reload()); err != nil {
		// A file that is no working copy has changed since the check.
		answer.Error = "not all files were reloaded: " + w.withOriginalPaths(err).Error()
	} else {
		answer.Warnings = slices.Concat(warnings, w.restartWarnings(call.request, cfg))
	}
	if answer.Error != "" {
		refused(answer.Error)
	}
	for _, warning := range answer.Warnings {
		log.Warn(warning)
	}
	call.reply(answer)
}

// replace makes the files of the request the working copies, unless one of them is bad.
func (w *workingCopies) replace(request reloadRequest, cfg *config.Config) (warnings []string, err error) {
	files := map[string][]byte{}
	var problems []error
	for name := range strings.FieldsSeq(reloadedFiles) {
		if _, inUse := w.fromSystemd[name]; !inUse {
			continue
		}
		content, warning, err := w.choose(name, request.Files[name])
		files[name], problems = content, append(problems, err)
		if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	defer os.RemoveAll(w.next())
	if err := writeFolder(w.next(), files); err != nil {
		return nil, err
	}
	if err := cfg.CheckNewFiles(w.live(), w.next(), time.Now()); err != nil {
		return nil, err
	}
	return warnings, exchangeFolders(w.next(), w.live())
}

// choose returns the next content of the working copy of that name.
func (w *workingCopies) choose(name string, sent sentFile) (content []byte, warning string, err error) {
	path := filepath.Join(w.folder, name)
	// The step does not read a file that belongs to the service's user.
	if content, err := readRegularFile(path); err == nil && !w.fromSystemd[name] {
		return content, "", nil
	}
	if sent.OtherSource == "" || !w.fromSystemd[name] {
		switch {
		case sent.Problem != "":
			return nil, "", errors.New(sent.Problem)
		case !sent.Exists:
			return nil, "", fmt.Errorf("%s is missing: put it back", path)
		}
		return sent.Content, "", nil
	}
	// The next start would not read the file in the folder either, so that file must not count now.
	content, err = os.ReadFile(filepath.Join(w.live(), name))
	if err == nil && sent.Exists && !slices.Equal(content, sent.Content) {
		err = fmt.Errorf("%s is not what the server uses, because the unit takes %s from %s: remove that file and "+
			"restart after each change, or remove that setting from the unit", path, name, sent.OtherSource)
	}
	warning = fmt.Sprintf("%s was not reloaded, because the unit takes it from %s: a change needs a restart",
		name, sent.OtherSource)
	return content, warning, err
}

// restartWarnings names what a reload has left as it was.
func (w *workingCopies) restartWarnings(request reloadRequest, cfg *config.Config) (warnings []string) {
	for _, path := range filesIn(w.credentials, cfg) {
		warnings = append(warnings, path+" was not reloaded, because systemd copies it at the start: "+
			"a change needs a restart")
	}
	var changed []string
	for _, env := range []auth.Environment{w.env, request.Variables} {
		for name := range env {
			if isSetting(name) && w.env[name] != request.Variables[name] {
				changed = append(changed, name)
			}
		}
	}
	if slices.Sort(changed); len(changed) > 0 {
		warnings = append(warnings, "these variables have changed, and count only after a restart: "+
			strings.Join(slices.Compact(changed), ", "))
	}
	return warnings
}

func isSetting(variable string) bool { return strings.HasPrefix(variable, "TICKETING_") }

// hangUp handles SIGHUP. It claims no reload if the server reads copies, which cannot have changed.
func (w *workingCopies) hangUp(cfg *config.Config, reload func() error, log *slog.Logger) {
	copies := filesIn(w.credentials, cfg)
	switch {
	case len(w.fromSystemd) > 0:
		log.Warn("SIGHUP cannot reload the files in " + w.folder + ", because the server reads copies of them: " +
			"they need `systemctl reload`, or a restart")
	case len(copies) > 0:
		log.Warn("SIGHUP cannot reload the copies that systemd has made at the start: a change needs a restart, "+
			"because the unit has no RuntimeDirectory for `systemctl reload`", "copies", copies)
	default:
		_ = reload() // It logs how that went.
	}
}

// filesIn returns the secret files and certificates of cfg that lie in folder.
func filesIn(folder string, cfg *config.Config) []string {
	clients, peers := cfg.TLS, cfg.Cluster.TLS
	paths := append(cfg.SecretFiles(),
		clients.Cert, clients.Key, clients.ClientCA, peers.Cert, peers.Key, peers.ClientCA)
	return slices.DeleteFunc(paths, func(path string) bool { return filepath.Dir(path) != folder })
}
