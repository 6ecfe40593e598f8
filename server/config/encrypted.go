package config

import (
	"fmt"
	"strings"

	"ticketing.internal/auth"
)

// Each line of a secret's file is a secret. In a file that is still encrypted, some lines are the same for everybody,
// such as $ANSIBLE_VAULT;1.1;AES256, so anybody could log in with them.

// readTexts reads the secrets of a variable or of its file, and refuses them if they are still encrypted.
func (v secretValue) readTexts(
	name string, env auth.Environment, files auth.FileReader,
) (texts []auth.SecretText, path string, err error) {
	var content []byte
	remember := func(path string) (_ []byte, err error) {
		content, err = files(path)
		return content, err
	}
	if v.one != nil {
		texts = make([]auth.SecretText, 1)
		texts[0], path, err = env.SecretText(name, remember)
	} else {
		texts, path, err = env.SecretTexts(name, remember)
	}
	format := ""
	if err != nil { // The encryption may be the cause, as of a NUL byte or of too many lines.
		format = encryptedFormat(string(content))
	}
	for i := 0; i < len(texts) && format == ""; i++ {
		format = encryptedFormat(texts[i].Clean)
	}
	if format == "" {
		return texts, path, err
	}
	if file := auth.CleanPath(env[name+"_FILE"]); file != "" {
		name += "_FILE=" + auth.ShowPath(file)
	}
	return nil, "", fmt.Errorf("%s: it is still encrypted (%s), and anybody could use its header as the secret: "+
		"decrypt it, or make a new secret with `ticketing gen-token`", name, format)
}

// encryptedFormat returns the name of the format whose header text contains, or "". A header may stand anywhere in its
// line, as it does in JSON and YAML. Each is too long to occur in a random secret.
func encryptedFormat(text string) string {
	for _, format := range []struct{ header, name string }{
		{"$ANSIBLE_VAULT;", "Ansible Vault"},
		{"ENC[AES256_GCM", "SOPS"},
		{"ENC[PKCS7", "eyaml"},
		{"age-encryption.org/", "age"},
		{"-----BEGIN AGE ENCRYPTED FILE-----", "age"},
		{"-----BEGIN PGP MESSAGE-----", "PGP"},
		{"\x00GITCRYPT\x00", "git-crypt"},
		{"Salted__", "OpenSSL"},
		{"U2FsdGVkX1", "OpenSSL"}, // This is Salted__ in base64, which transcrypt writes too.
		{"-----BEGIN CMS-----", "CMS"},
		{"-----BEGIN PKCS7-----", "PKCS #7"},
		{"AAAAABAAAADAAAABAAAA", "systemd-creds"}, // These are the sizes that follow the id of the key, in base64.
	} {
		if strings.Contains(text, format.header) {
			return format.name
		}
	}
	return ""
}
