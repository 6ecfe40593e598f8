package config

import (
	"fmt"
	"strings"

	"ticketing.internal/auth"
)

// secretValue is a value that is never shown, and which a file can hold instead: one secret, or a list of them.
type secretValue struct {
	one        *Secret   // nil for a list
	list       *[]Secret // nil for one
	file       *string   // the file that they came from
	least      int       // bytes of each
	credential string    // how it begins, if it is one
}

func (v secretValue) read(name string, env auth.Environment, files auth.FileReader) (given bool, err error) {
	if env[name] == "" && env[name+"_FILE"] == "" {
		return false, nil
	}
	texts, path := make([]string, 1), ""
	if v.one != nil {
		texts[0], path, err = env.Secret(name, files)
	} else {
		texts, path, err = env.Secrets(name, files)
	}
	if err != nil {
		return true, err
	}
	secrets := make([]Secret, len(texts))
	for i, text := range texts {
		if len(text) < v.least {
			return true, fmt.Errorf("%s: secret %d of %d is too short; use at least %d bytes each", name, i+1, len(texts), v.least)
		}
		if v.credential != "" && !isCredential(text, v.credential) {
			return true, fmt.Errorf("%s: use a credential %s.<payload>.<mac>", name, v.credential)
		}
		secrets[i] = Secret(text)
	}
	if v.one != nil {
		*v.one = secrets[0]
	} else {
		*v.list = secrets
	}
	*v.file = path
	return true, nil
}

// isCredential reports whether text has the form of a credential that begins with kind.
func isCredential(text, kind string) bool {
	parts := strings.Split(text, ".")
	return len(parts) == 3 && parts[0] == kind && parts[1] != "" && parts[2] != ""
}

// String says how many secrets there are, and where they came from.
func (v secretValue) String() string {
	text := ""
	switch {
	case v.one != nil && *v.one != "", v.list != nil && len(*v.list) == 1:
		text = maskedSecret
	case v.list != nil && len(*v.list) > 1:
		text = fmt.Sprintf("(%d secrets)", len(*v.list))
	}
	if *v.file != "" {
		text += fmt.Sprintf(" from %q", *v.file)
	}
	return text
}

// ReloadSecrets reads the secrets that came from files again. On an error, which names what is wrong, c stays as it is.
func (c *Config) ReloadSecrets() error { return c.reloadSecrets(auth.ReadRegularSecretFile) }

func (c *Config) reloadSecrets(files auth.FileReader) error {
	fresh := *c
	problems := &Error{}
	for _, v := range fresh.variables() {
		s, ok := v.value.(secretValue)
		// A credential counts at the start alone, and its file may well be gone.
		if !ok || *s.file == "" || s.credential != "" {
			continue
		}
		if _, err := s.read(v.name, auth.Environment{v.name + "_FILE": *s.file}, files); err != nil {
			problems.add("%v", err)
		}
	}
	fresh.check(problems)
	if err := problems.orNil(); err != nil {
		return err
	}
	*c = fresh
	return nil
}
