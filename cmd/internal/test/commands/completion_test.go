//go:build linux

package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// Each shell runs on a terminal, and Tab is pressed. There, ticketing is a script that shows what the line has become.
func TestCompletionInRealShells(t *testing.T) {
	t.Parallel()
	for _, shell := range []struct{ name, flags, load string }{
		{"bash", "--norc", `eval "$(cat _ticketing)"`},
		{"zsh", "-f", `autoload compinit; compinit -u -D; eval "$(cat _ticketing)"`},
		{"zsh", "-f", `fpath+=($PWD); autoload compinit; compinit -u -D`},
		{"fish", "--no-config", "cat _ticketing | source"},
	} {
		t.Run(shell.name, func(t *testing.T) {
			if _, err := exec.LookPath(shell.name); err != nil {
				t.Skip("needs ", shell.name)
			}
			home := t.TempDir()
			for name, text := range map[string]string{
				"_ticketing":  rig.Run(t, nil, "completion", shell.name).Expect(t, exitOK).Stdout,
				"ticketing":   "#!/bin/sh\necho; echo \"got $*\"\n",
				"payroll job": "",
				"nightly-job": "",
			} {
				// A script cannot be executed while the child of a parallel test has it open for writing.
				syscall.ForkLock.RLock()
				err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o700)
				syscall.ForkLock.RUnlock()
				if err != nil {
					t.Fatal(err)
				}
			}
			c := rig.OpenConsole(t, []string{"HOME=" + home, "PATH=" + home + ":" + os.Getenv("PATH")})
			c.Enter("cd; ticketing; exec " + shell.name + " " + shell.flags)
			c.Await("got")
			c.Enter(shell.load + "; ticketing")
			c.Await("got")
			for typed, want := range map[string]string{
				"acq\t--lea\t":                "acquire --lease",
				"clu\tcan\t--canc\t":          "cluster can-stop --cancel",
				"help clu\ttra\t":             "help cluster transfer",
				"completion fi\t":             "completion fish",
				"once status --win\t":         "once status --window",
				"version --lea\t":             "version --lea",
				"lock payr\t":                 "lock payr",
				"status --tls-ca payr\t":      "status --tls-ca payroll job",
				"lock k -- nightly-\tpayr\t":  "lock k -- nightly-job payroll job",
				"lock k -- nightly-job --l\t": "lock k -- nightly-job --l",
			} {
				c.Enter("ticketing " + typed)
				if got := strings.TrimPrefix(c.Await("got "), "got "); got != want {
					t.Errorf("%q becomes %q, want %q", typed, got, want)
				}
			}
		})
	}
}
