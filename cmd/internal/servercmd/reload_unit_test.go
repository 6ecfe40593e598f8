//go:build unix

package servercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/config"
)

// unitWith reads the unit of the packages, in the folder lib, together with these files.
func unitWith(t *testing.T, files map[string]string) unit {
	shipped, err := os.ReadFile(filepath.Join(rig.Root(t), "deploy/ticketing.service"))
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	files["lib/ticketing.service"] = string(shipped)
	for name, text := range files {
		os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700)
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := service{credentials: "/run/credentials/ticketing.service", unitFolders: []string{root + "/etc", root + "/lib"}}
	u, err := s.readUnit()
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func TestTheUnitLoadsExactlyTheFilesOfAReload(t *testing.T) {
	u, names := unitWith(t, map[string]string{}), strings.Fields(reloadedFiles)
	if !u.reloads || len(u.loaded) != len(names) {
		t.Errorf("%+v", u)
	}
	for _, name := range names {
		if source := u.otherSource(config.Folder, name); source != "" {
			t.Errorf("%s comes from %s", name, source)
		}
	}
}

func TestDropInsChangeTheSourceOfASecret(t *testing.T) {
	const a, b = "etc/ticketing.service.d/a.conf", "etc/ticketing.service.d/b.conf"
	const other = "LoadCredential=token:/srv/t"
	for _, c := range []struct {
		files map[string]string
		want  string
	}{
		{map[string]string{a: "[Service]\r\n  LoadCredential = token:/srv/t \r\n"}, "/srv/t"},
		{map[string]string{a: "LoadCredential=\\\n# why\n  token:/srv/t"}, "/srv/t"},
		{map[string]string{"etc/service.d/all.conf": other}, "/srv/t"},
		{map[string]string{"etc/ticketing.service": other}, "/srv/t"},
		{map[string]string{a: "LoadCredential=token"}, "LoadCredential=token"},
		{map[string]string{a: "LoadCredentialEncrypted=token:/srv/t"}, "LoadCredentialEncrypted=token:/srv/t"},
		{map[string]string{a: "LoadCredential=\nSetCredential=token:hidden"}, "another setting than LoadCredential"},
		{map[string]string{a: "#" + other, a + ".bak": other}, ""},
		{map[string]string{a: other, b: "LoadCredential=token:/etc//ticketing/token"}, ""},
		{map[string]string{a: "", "lib/ticketing.service.d/a.conf": other}, ""},
	} {
		if u := unitWith(t, c.files); u.otherSource(config.Folder, "token") != c.want {
			t.Errorf("%q, want %q", u.otherSource(config.Folder, "token"), c.want)
		}
	}
}
