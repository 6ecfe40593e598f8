//go:build unix

package servercmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// systemdUnitFolders is the search path of systemd.unit(5), in the order of precedence.
const systemdUnitFolders = `/etc/systemd/system.control /run/systemd/system.control /run/systemd/transient
	/run/systemd/generator.early /etc/systemd/system /etc/systemd/system.attached /run/systemd/system
	/run/systemd/system.attached /run/systemd/generator /usr/local/lib/systemd/system /lib/systemd/system
	/usr/lib/systemd/system /run/systemd/generator.late`

// unit is what a unit and its drop-ins say about a reload. It comes from their files, because a service cannot ask
// systemd without D-Bus, and `systemctl show` does not print credentials.
type unit struct {
	reloads bool // An ExecReload runs `server --reload`.
	// loaded has the source of each credential: the path of a plain file, or else the name of the setting.
	loaded map[string]string
}

// readUnit reads the unit of this service. If there is no such file, it assumes the unit that comes with the server.
func (s service) readUnit() (unit, error) {
	name := filepath.Base(cmp.Or(s.credentials, s.runtime+".service"))
	main, dropIns, err := findUnitFiles(s.unitFolders, name)
	if err != nil {
		return unit{}, err
	}
	u := unit{loaded: map[string]string{}}
	paths := append([]string{main}, dropIns...)
	if main == "" {
		u.reloads, paths = true, dropIns
		for file := range strings.FieldsSeq(reloadedFiles) {
			u.loaded[file] = filepath.Join(s.folder, file)
		}
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return unit{}, fmt.Errorf("reading the unit: %w", err)
		}
		u.apply(string(text))
	}
	return u, nil
}

// findUnitFiles returns the file of the unit of that name, or "", and its drop-ins in the order in which they apply.
func findUnitFiles(folders []string, name string) (main string, dropIns []string, err error) {
	names := []string{name}
	if template, _, isInstance := strings.Cut(name, "@"); isInstance {
		names = append(names, template+"@.service")
	}
	for _, name := range names {
		for _, folder := range folders {
			if _, err := os.Stat(filepath.Join(folder, name)); err == nil && main == "" {
				main = filepath.Join(folder, name)
			}
		}
	}
	for i := len(name) - 1; i > 0; i-- { // The drop-ins of a-.service apply to a-b.service.
		if name[i] == '-' {
			names = append(names, name[:i+1]+".service")
		}
	}
	found := map[string]string{} // Of the drop-ins with one name, only the first counts.
	for _, group := range [][]string{names, {"service"}} {
		for _, folder := range folders {
			for _, name := range group {
				if err := addDropIns(found, filepath.Join(folder, name+".d")); err != nil {
					return "", nil, err
				}
			}
		}
	}
	for _, file := range slices.Sorted(maps.Keys(found)) {
		dropIns = append(dropIns, found[file])
	}
	return main, dropIns, nil
}

// addDropIns adds the paths of the drop-ins in folder to found, by their names.
func addDropIns(found map[string]string, folder string) error {
	entries, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading the unit: %w", err)
	}
	for _, entry := range entries {
		file := entry.Name()
		if strings.HasSuffix(file, ".conf") && !strings.HasPrefix(file, ".") && found[file] == "" {
			found[file] = filepath.Join(folder, file)
		}
	}
	return nil
}

// apply takes the settings of one file. An empty value resets a setting.
func (u *unit) apply(text string) {
	continued := ""
	for line := range strings.Lines(text + "\n\n") { // As in systemd, the end of the file ends a continued line.
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		if start, goesOn := strings.CutSuffix(line, `\`); goesOn {
			continued += start + " "
			continue
		}
		setting, value, _ := strings.Cut(continued+line, "=")
		u.set(strings.TrimSpace(setting), strings.TrimSpace(value))
		continued = ""
	}
}

func (u *unit) set(setting, value string) {
	name, path, _ := strings.Cut(value, ":")
	switch {
	case setting == "ExecReload":
		u.reloads = value != "" && (u.reloads || strings.Contains(value, "--reload"))
	case setting != "LoadCredential" && setting != "LoadCredentialEncrypted":
	case value == "":
		clear(u.loaded)
	case setting == "LoadCredential" && path != "":
		u.loaded[name] = filepath.Clean(strings.Replace(path, "%E", "/etc", 1))
	default:
		u.loaded[name] = setting + "=" + value
	}
}

// otherSource says where the unit takes the credential of that name from, or "" if that is the file in folder.
func (u *unit) otherSource(folder, name string) string {
	source := u.loaded[name]
	if source == filepath.Join(folder, name) {
		return ""
	}
	return cmp.Or(source, "another setting than LoadCredential")
}
