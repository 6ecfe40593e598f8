package config

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"ticketing.internal/auth"
)

// Folder is where the files of an installed server lie. Its systemd unit hands the server copies of them.
const Folder = "/etc/ticketing"

// useSystemdCopies replaces each path of a file in Folder that only root may read by that of the copy which systemd
// has made for this process. So one file of variables serves with and without systemd.
func useSystemdCopies(env auth.Environment, files auth.FileReader) {
	copies := env["CREDENTIALS_DIRECTORY"]
	if copies == "" {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		path := auth.CleanValue(env[name])
		if !strings.HasPrefix(name, variablePrefix) || filepath.Dir(path) != Folder {
			continue
		}
		if _, err := files(path); !errors.Is(err, fs.ErrPermission) {
			continue
		}
		copied := filepath.Join(copies, filepath.Base(path))
		if _, err := files(copied); !errors.Is(err, fs.ErrNotExist) {
			env[name] = copied
		}
	}
}

// checkSystemdSecret refuses to start without the secret that systemd has handed over. An older systemd drops a line of
// a unit that it does not understand, and the variable with it. A variable that is set to nothing is the user's wish.
func (c *Config) checkSystemdSecret(environ []string, files auth.FileReader, problems *Error) {
	copies := auth.NewEnvironment(environ)["CREDENTIALS_DIRECTORY"]
	named := slices.ContainsFunc(environ, func(entry string) bool {
		return strings.HasPrefix(entry, "TICKETING_TOKEN=") || strings.HasPrefix(entry, "TICKETING_TOKEN_FILE=")
	})
	if copies == "" || named || c.AllowEmptyToken {
		return
	}
	if _, err := files(filepath.Join(copies, "token")); err == nil {
		problems.add("TICKETING_TOKEN_FILE: not set, though systemd has handed over a secret named token. Before " +
			"systemd 251 a unit cannot set it with a specifier: install the ticketing.service of this version")
	}
}
