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
