package config

import (
	"io/fs"
	"strings"
	"testing"
)

func TestCopiesOfSystemdStandInForFilesOfRoot(t *testing.T) {
	readable := secretFiles(map[string]string{
		"/etc/ticketing/token": "the original", "/run/copies/token": "a copy",
		"/run/copies/admin-token": "the admin's copy", "/run/copies/server.key": "",
	})
	files := func(path string) ([]byte, error) {
		content, err := readable(path)
		if err != nil && strings.HasPrefix(path, "/etc/") {
			err = fs.ErrPermission
		}
		return content, err
	}
	environ := []string{
		"CREDENTIALS_DIRECTORY=/run/copies",
		"TICKETING_TOKEN_FILE=/etc/ticketing/token", "TICKETING_ADMIN_TOKEN_FILE=/etc/ticketing/admin-token",
		"TICKETING_TLS_CERT=/etc/ticketing/not-copied.crt", "TICKETING_TLS_KEY=/etc/elsewhere/server.key",
	}
	c, err := Read(environ, files)
	if err != nil || c.Tokens[0] != "the original" || c.AdminToken != "the admin's copy" ||
		c.TLS.Cert != "/etc/ticketing/not-copied.crt" || c.TLS.Key != "/etc/elsewhere/server.key" {
		t.Errorf("%+v, %v", c, err)
	}
	if _, err := Read(environ[1:], files); err == nil {
		t.Error("without systemd the file of root is not missed")
	}
}
