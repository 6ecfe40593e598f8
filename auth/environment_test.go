package auth

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEnvironment(t *testing.T) {
	env := NewEnvironment([]string{"A=1", "A=2", "EMPTY=", "EMPTY=later", "B=x=y", "NAKED"})
	if len(env) != 2 || env["A"] != "1" || env["B"] != "x=y" {
		t.Errorf("%v", env)
	}
}

func TestSecretsOfAnEnvironment(t *testing.T) {
	read := func(path string) ([]byte, error) {
		if content, ok := strings.CutPrefix(path, "/"); ok {
			return []byte(content), nil
		}
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}
	for _, test := range []struct {
		name, text, file string
		want             []string // of Secrets
		one              string   // of Secret; "" where it is refused
		says             string   // the error of Secrets
	}{
		{name: "nothing"},
		{name: "one", text: "hush", want: []string{"hush"}, one: "hush"},
		{name: "two", text: "hush,b", want: []string{"hush", "b"}, one: "hush,b"},
		{name: "an empty one", text: ",hush", one: ",hush", says: "X: secret 1 of 2 is empty"},
		{name: "a file", file: "/hush,b", want: []string{"hush,b"}, one: "hush,b"},
		{name: "a file of two", file: "/hush\nb", want: []string{"hush", "b"}},
		{name: "an empty file", file: "/", says: `X_FILE="/": 0 lines`},
		{name: "both", text: "hush", file: "/b", says: "both are set"},
		{name: "the secret in place of its file", file: "hush/hush", says: "X_FILE=(not shown: it may be the secret itself): file does not exist"},
	} {
		env := NewEnvironment([]string{"X=" + test.text, "X_FILE=" + test.file})
		got, path, err := env.Secrets("X", read)
		if !slices.Equal(got, test.want) || (err == nil) != (test.says == "") || err != nil && !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: %q, %v", test.name, got, err)
		}
		if err == nil && path != test.file {
			t.Errorf("%s: from %q", test.name, path)
		}
		one, _, oneErr := env.Secret("X", read)
		if one != test.one || (oneErr == nil) != (test.one != "" || test.name == "nothing") {
			t.Errorf("%s, one secret: %q, %v", test.name, one, oneErr)
		}
		if text := errors.Join(err, oneErr); text != nil && strings.Contains(strings.ReplaceAll(text.Error(), "/hush", ""), "hush") {
			t.Errorf("%s: a secret shows: %v", test.name, text)
		}
	}
}

func TestReadSecretFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, read := range []FileReader{ReadSecretFile, ReadRegularSecretFile} {
		if content, err := read(file); err != nil || string(content) != "secret" {
			t.Errorf("%q, %v", content, err)
		}
		if _, err := read("/dev/zero"); err == nil {
			t.Error("a file without an end was read")
		}
	}
}

func TestWhatMessagesShow(t *testing.T) {
	for path, want := range map[string]string{
		"/run/token": `"/run/token"`, "./token": `"./token"`, "": `""`,
		"s3cret": "(not shown: it may be the secret itself)", "s3/cret==": "(not shown: it may be the secret itself)",
	} {
		if got := ShowPath(path); got != want {
			t.Errorf("path %q: %s", path, got)
		}
	}
	for address, want := range map[string]string{
		"host:1": "host:1", "me:s3cret@host:1": "***@host:1", "http://s3@cret@host": "***@host", "s3cret@a,me:s3cret@b": "***@b",
	} {
		if got := ShowAddress(address); got != want {
			t.Errorf("address %q: %s", address, got)
		}
	}
}
