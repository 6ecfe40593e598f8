//go:build linux

package commands

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/tlsconf"
)

const day = 24 * time.Hour

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// manualBlocks returns the shell blocks of a page of docs/, from a heading to the next one.
func manualBlocks(t *testing.T, page, heading string) (blocks []string) {
	text := loadSetting(t, filepath.Join(rig.Root(t), "docs", "operation", page))
	_, section, _ := strings.Cut(text, "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, m := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	return blocks
}

// shell prepares a bash that stops at the first error, and finds the program as ticketing.
func shell(t *testing.T, environ []string, script string) *exec.Cmd {
	bin := t.TempDir()
	succeeds(t, os.Symlink(rig.Binary(t), filepath.Join(bin, "ticketing")))
	environ = append(slices.Clone(environ), "PATH="+bin+":"+os.Getenv("PATH"))
	return rig.CommandOf(t, "bash", environ, "-ec", script)
}

func writePair(t *testing.T, path string, pair tlsconf.KeyPair) {
	succeeds(t, os.WriteFile(path+".crt", pair.Cert, 0o600))
	succeeds(t, os.WriteFile(path+".key", pair.Key, 0o600))
}

// companyCAs writes two old CAs that expire after left, and returns their folder and the variables that name them.
func companyCAs(t *testing.T, left time.Duration) (dir string, environ []string) {
	dir = t.TempDir()
	for name, variable := range map[string]string{"ca": "TICKETING_TLS_CA", "node-ca": "TICKETING_PEER_TLS_CA"} {
		ca, err := tlsconf.NewAuthority("company "+name, time.Now().Add(-1000*day), time.Now().Add(left))
		succeeds(t, err)
		writePair(t, filepath.Join(dir, name), ca.KeyPair())
		environ = append(environ, variable+"="+filepath.Join(dir, name+".crt"))
	}
	return dir, environ
}

func TestCommandsWarnWhenTheCAShortensCertificates(t *testing.T) {
	t.Parallel()
	_, ending := companyCAs(t, 10*day)
	warnings := []string{`warning: the CA "company ca" expires`, `warning: the CA "company node-ca" expires`}
	dir, said := initFolder(t, ending, "--tls")
	said.Said(t, "init", 0, warnings...)
	rig.Run(t, nil, "cluster", "renew", dir).Said(t, "renew", 0, warnings...)
	if said := rig.Run(t, nil, "cluster", "renew", "--valid", "24h", dir).Expect(t, 0); said.Stderr != "" {
		t.Errorf("certificates that end before their CA: %s", said.Stderr)
	}

	// The client port has no CA file here, and still knows that its CA ends.
	seat := variablesOf(t, filepath.Join(dir, "seat-1", seatVariables))
	seat = append(seat, "TICKETING_ALLOW_VOLATILE_STATE_DIR=yes")
	rig.Run(t, seat, "server", "--check").Said(t, "--check", 0, `TICKETING_TLS_CERT: the CA "company ca"`)
}

func TestStepsOfAChangeOfCAs(t *testing.T) {
	t.Parallel()
	dir, _ := initFolder(t, nil, "--tls", "--client-certificates")
	renew := func(flags ...string) rig.Outcome {
		return rig.Run(t, nil, slices.Concat([]string{"cluster", "renew"}, flags, []string{dir})...)
	}
	expired, _ := companyCAs(t, -day)
	before := filesBelow(t, dir)
	renew("--new-ca", "--drop-old-ca").Said(t, "both steps", exitUsage, "separate steps")
	renew("--from", expired).Said(t, "--from alone", exitUsage, "goes with --new-ca")
	renew("--new-ca", "--valid", "1h").Said(t, "--valid", exitUsage, "renew none")
	renew("--new-ca", "--from", "").Said(t, "an empty name", exitUsage, "name of a folder")
	renew("--new-ca", "--from", t.TempDir()).Said(t, "an empty folder", exitConfig, "neither")
	renew("--new-ca", "--from", expired).Said(t, "an expired CA", exitConfig, "expired at")
	renew("--drop-old-ca").Said(t, "no change has begun", 0, "no old CA")
	if !maps.Equal(before, filesBelow(t, dir)) {
		t.Error("the folder has changed")
	}

	// Only the CA of the client and admin ports changes, to one of the company.
	company, _ := companyCAs(t, 1000*day)
	succeeds(t, os.Remove(filepath.Join(company, "node-ca.crt")))
	renew("--new-ca", "--from", company).Said(t, "the first step", 0, `added the CA "company ca"`)
	renew("--drop-old-ca").Said(t, "without the second step", exitConfig, "still from the old CA")
	renew().Expect(t, 0)
	renew("--drop-old-ca").Said(t, "the third step", 0, `removed the CA "Ticketing servers"`)
	for name, file := range filesBelow(t, dir) {
		base := filepath.Base(name)
		if base == "ca.crt" && file[4:] != loadSetting(t, filepath.Join(company, base)) ||
			strings.HasPrefix(base, "node-ca.") && file != before[name] || file[:3] != before[name][:3] {
			t.Errorf("%s is wrong after the change", name)
		}
	}

	// CAs that have already expired can be changed too.
	succeeds(t, os.RemoveAll(filepath.Join(dir, "operator")))
	succeeds(t, os.CopyFS(filepath.Join(dir, "operator"), os.DirFS(expired)))
	renew("--new-ca").Expect(t, 0)
}

func needOpenSSL3(t *testing.T) {
	if version, _ := exec.Command("openssl", "version").Output(); !strings.HasPrefix(string(version), "OpenSSL 3") {
		t.Skip("needs OpenSSL 3")
	}
}

// A root that stays in the file still vouches for an intermediate that was removed from it.
func TestDroppingAnIntermediateWarnsIfItsRootStays(t *testing.T) {
	t.Parallel()
	needOpenSSL3(t)
	company := shell(t, nil, `
		ca() { openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 3650 \
			-addext basicConstraints=critical,CA:TRUE -addext keyUsage=keyCertSign "$@"; }
		ca -subj /CN=root -keyout root.key -out root.crt
		for name in old new; do
			mkdir $name
			ca -subj /CN=$name -keyout $name/ca.key -CA root.crt -CAkey root.key | cat - root.crt >$name/ca.crt
		done`)
	company.Dir = t.TempDir()
	rig.RunCommand(t, company).Expect(t, 0)
	dir, _ := initFolder(t, []string{"TICKETING_TLS_CA=" + filepath.Join(company.Dir, "old/ca.crt")}, "--tls")
	change := func(flags ...string) rig.Outcome {
		rig.Run(t, nil, slices.Concat([]string{"cluster", "renew", "--new-ca"}, flags, []string{dir})...).Expect(t, 0)
		rig.Run(t, nil, "cluster", "renew", dir).Expect(t, 0)
		return rig.Run(t, nil, "cluster", "renew", "--drop-old-ca", dir)
	}
	change("--from", filepath.Join(company.Dir, "new")).
		Said(t, "to a CA of the same root", 0, `removed the CA "old"`, `warning: ca.crt keeps the CA "root"`)
	if said := change(); !strings.Contains(said.Stdout, `removed the CA "root"`) || said.Stderr != "" {
		t.Errorf("to a CA that stands alone: %+v", said)
	}
}

// Python 3.13 verifies with the flag that `openssl verify -x509_strict` sets.
func TestStrictVerifiersAcceptTheCertificates(t *testing.T) {
	t.Parallel()
	needOpenSSL3(t)
	verify := func(dir, ca, certificate, purpose string) {
		t.Helper()
		cmd := rig.CommandOf(t, "openssl", nil, "verify", "-x509_strict",
			"-purpose", purpose, "-CAfile", ca, certificate)
		cmd.Dir = dir
		rig.RunCommand(t, cmd).Said(t, filepath.Join(dir, certificate), 0, "OK")
	}
	byHand := shell(t, nil, manualBlocks(t, "operations.md", "TLS for clients")[0])
	byHand.Dir = t.TempDir()
	rig.RunCommand(t, byHand).Expect(t, 0)
	verify(byHand.Dir, "ca.crt", "server.crt", "sslserver")

	dir, _ := initFolder(t, nil, "--tls", "--client-certificates")
	for _, step := range []string{"", "renew --new-ca", "renew", "renew --drop-old-ca"} {
		if step != "" {
			rig.Run(t, nil, append(strings.Fields("cluster "+step), dir)...).Expect(t, 0)
		}
		verify(dir, "client/ca.crt", "seat-1/server.crt", "sslserver")
		verify(dir, "seat-1/ca.crt", "client/client.crt", "sslclient")
		verify(dir, "seat-2/node-ca.crt", "seat-1/node.crt", "sslserver")
		verify(dir, "seat-2/node-ca.crt", "seat-1/node.crt", "sslclient")
	}
}
