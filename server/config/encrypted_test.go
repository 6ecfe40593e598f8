package config

import (
	"strings"
	"testing"
)

const vault = "$ANSIBLE_VAULT;1.1;AES256\n33666638363066623664653234386231\n"

func TestEncryptedSecretsAreRefused(t *testing.T) {
	const body = "\nYWdlLWVuY3J5cHRpb24ub3JnL3YxCi0\n"
	for _, test := range []struct{ format, content string }{
		{"Ansible Vault", vault},
		{"Ansible Vault", "\ufeff" + strings.ReplaceAll(vault, "\n", "\r\n")},
		{"Ansible Vault", longSecret + "\n" + vault},
		{"Ansible Vault", "token: !vault |\n    $ANSIBLE_VAULT;1.2;AES256;production\n    3366663836306662\n"},
		{"SOPS", "{\n\t\"data\": \"ENC[AES256_GCM,data:chQM,iv:7R6A,tag:ojT+,type:str]\",\n\t\"sops\": {}\n}\n"},
		{"eyaml", "ENC[PKCS7,MIIBeQYJKoZIhvcNAQcD]\n"},
		{"age", "age-encryption.org/v1\n-> X25519 TEiF0ypqr\n--- Vn+54jqiiUCE\n\xee\xcf\x00\x62"},
		{"age", "-----BEGIN AGE ENCRYPTED FILE-----" + body},
		{"PGP", "-----BEGIN PGP MESSAGE-----\n" + body},
		{"git-crypt", "\x00GITCRYPT\x00\x9a\x60\x5a\x45\xc1\xd2\xe3\xf4"},
		{"OpenSSL", "Salted__\x9a\x60\x5a\x45\xc1\xd2\xe3\xf4\x85\x96"},
		{"OpenSSL", "U2FsdGVkX1+MUq2WnpQxtnXgPRpiHQue\n"},
		{"CMS", "-----BEGIN CMS-----" + body},
		{"PKCS #7", "-----BEGIN PKCS7-----" + body},
		{"systemd-creds", "Whxqht+dQJax1aZeCGLxmiAAAAABAAAADAAAABAAAAAAAQIDBAUGBwgJCgs=\n"},
	} {
		for _, variable := range []string{"TICKETING_TOKEN", "TICKETING_ADMIN_TOKEN", "TICKETING_CLUSTER_SECRET"} {
			_, err := Read([]string{variable + "_FILE=/f"}, secretFiles(map[string]string{"/f": test.content}))
			want := variable + `_FILE="/f": it is still encrypted (` + test.format + ")"
			if err == nil || !strings.Contains(err.Error(), want) || ExitCode(err) != ExitConfig {
				t.Errorf("%q: %v, want %q", test.content, err, want)
			}
		}
	}
	// A file of variables that was given several lines keeps only the first.
	if _, err := FromEnv([]string{"TICKETING_TOKEN=$ANSIBLE_VAULT;1.1;AES256"}); err == nil {
		t.Error("the header is accepted in the variable itself")
	}
}

func TestEncryptedFileDoesNotReplaceASecret(t *testing.T) {
	files := map[string]string{"/f": "# This was $ANSIBLE_VAULT;1.1;AES256 in git.\n" + longSecret + "\n"}
	c, err := Read([]string{"TICKETING_TOKEN_FILE=/f"}, secretFiles(files))
	if err != nil {
		t.Fatal(err)
	}
	files["/f"] = vault
	if err := c.reloadSecrets(secretFiles(files)); err == nil || len(c.Tokens) != 1 || c.Tokens[0] != longSecret {
		t.Errorf("%d secrets are in force after the error %v", len(c.Tokens), err)
	}
}
