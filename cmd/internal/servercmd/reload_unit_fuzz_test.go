//go:build unix

package servercmd

import (
	"reflect"
	"strings"
	"testing"
)

// FuzzUnit checks that what systemd ignores in a unit changes nothing: the kind of line ends, indentation, comments,
// and empty lines at the end. A secret in another setting is never taken for a source, which messages show.
func FuzzUnit(f *testing.F) {
	f.Add("[Service]\nExecReload=/usr/bin/ticketing server --reload\nLoadCredential=token:%E/ticketing//token\n")
	f.Add("LoadCredential = \\\r\n# why\r\n  token:/srv/t\r\nLoadCredentialEncrypted=ca.crt:/srv/ca")
	f.Add("LoadCredential=token\nExecReload=--reload\n\nExecReload=\nLoadCredential=\nLoadCredential=a:b")
	f.Fuzz(func(t *testing.T, text string) {
		read := func(files ...string) unit {
			u := unit{loaded: map[string]string{}}
			for _, file := range files {
				u.apply(file)
			}
			return u
		}
		want := read(text)
		for _, same := range [][]string{
			{strings.ReplaceAll(text, "\n", "\r\n\t ")},
			{strings.ReplaceAll(text, "\n", "\n# LoadCredential=\n; a comment \\\n")},
			{text + "\n\n"},
			{text, "SetCredential=token:a-secret\nEnvironment=TICKETING_TOKEN=a-secret"},
			{text, text},
			{"LoadCredential=a:/b\nExecReload=--reload", "LoadCredential=\nExecReload=", text},
		} {
			if got := read(same...); !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v, but %q gives %+v", want, same, got)
			}
		}
	})
}
