package auth

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Environment holds the variables of a process by name. An empty value is no value: the variable is not in it.
type Environment map[string]string

// NewEnvironment takes entries NAME=value apart, as os.Environ returns them. Of a name that is there twice the first counts,
// as it does for getenv(3), even if it is empty.
func NewEnvironment(environ []string) Environment {
	env := Environment{}
	for _, entry := range slices.Backward(environ) {
		name, text, _ := strings.Cut(entry, "=")
		env[name] = text
	}
	maps.DeleteFunc(env, func(_, text string) bool { return text == "" })
	return env
}

// FileReader returns the content of a secret's file.
type FileReader func(path string) ([]byte, error)

// Secrets returns the secrets in the variable name, separated by commas, or in the file that name_FILE names, one a line.
// path is that file. Without either variable there are none. An error names the variable, and never shows a secret.
func (e Environment) Secrets(name string, read FileReader) (secrets []string, path string, err error) {
	text, path := e[name], e[name+"_FILE"]
	from := name
	switch {
	case text != "" && path != "":
		return nil, "", fmt.Errorf("%s and %s_FILE: both are set; unset one of them", name, name)
	case text != "":
		secrets = strings.Split(text, ",")
	case path != "":
		from = fmt.Sprintf("%s_FILE=%s", name, ShowPath(path))
		content, err := read(path)
		if named := (*fs.PathError)(nil); errors.As(err, &named) {
			err = named.Err // the path could be a secret
		}
		if err != nil {
			return nil, "", fmt.Errorf("%s: %w; name a readable file with one secret per line", from, err)
		}
		if len(content) == 0 {
			return nil, "", fmt.Errorf("%s: 0 lines; write one secret per line", from)
		}
		lines := strings.ReplaceAll(string(content), "\r\n", "\n")
		secrets = strings.Split(strings.TrimSuffix(lines, "\n"), "\n")
	}
	if i := slices.Index(secrets, ""); i >= 0 { // it would let everybody in
		return nil, "", fmt.Errorf("%s: secret %d of %d is empty; remove it, or fill it in", from, i+1, len(secrets))
	}
	return secrets, path, nil
}

// Secret is Secrets for a variable that has one secret: a comma in it is a character like any other.
func (e Environment) Secret(name string, read FileReader) (secret, path string, err error) {
	if e[name+"_FILE"] == "" {
		return e[name], "", nil
	}
	secrets, path, err := e.Secrets(name, read)
	if err != nil {
		return "", "", err
	}
	if len(secrets) > 1 {
		return "", "", fmt.Errorf("%s_FILE=%s: %d lines; the file must have one line", name, ShowPath(path), len(secrets))
	}
	return secrets[0], path, nil
}

// maxSecretFile is more than any list of secrets needs, in bytes.
const maxSecretFile = 64 << 10

// ReadSecretFile is the FileReader of files and pipes.
func ReadSecretFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, maxSecretFile+1))
	if len(content) > maxSecretFile {
		return nil, fmt.Errorf("longer than %d KiB", maxSecretFile>>10)
	}
	return content, err
}

// ReadRegularSecretFile is the FileReader of who reads again later. A pipe would be empty then, and could hold the first
// reading up.
func ReadRegularSecretFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file")
	}
	return ReadSecretFile(path)
}

// ShowPath returns path as a message may show it: quoted, if it begins as a path does. Anything else may be the secret itself,
// set where its file belongs. A "/" further on proves nothing: base64 has them too.
func ShowPath(path string) string {
	if path == "" || path[0] == '/' || path[0] == '.' {
		return strconv.Quote(path)
	}
	return "(not shown: it may be the secret itself)"
}

// ShowAddress returns an address, a URL or a list of them as a message may show it: without what stands before an "@", where
// people put passwords.
func ShowAddress(address string) string {
	if at := strings.LastIndexByte(address, '@'); at >= 0 {
		return "***" + address[at:]
	}
	return address
}
